package dev.muster.scheduler.kubernetes;

import dev.muster.master.scheduler.NodeScheduler;
import dev.muster.master.scheduler.SchedulerDesk;
import dev.muster.master.supply.SchedulerListing;
import dev.muster.master.supply.SchedulerListing.Delay;
import dev.muster.master.supply.SchedulerListing.Request;
import dev.muster.master.supply.SchedulerListing.State;
import dev.muster.master.supply.SchedulerOrder;
import io.fabric8.kubernetes.api.model.Event;
import io.fabric8.kubernetes.api.model.EventList;
import io.fabric8.kubernetes.api.model.batch.v1.Job;
import io.fabric8.kubernetes.api.model.batch.v1.JobList;
import io.fabric8.kubernetes.api.model.batch.v1.JobStatus;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.KubernetesClientException;
import io.fabric8.kubernetes.client.dsl.Resource;
import io.fabric8.kubernetes.client.dsl.base.PatchContext;
import io.fabric8.kubernetes.client.dsl.base.PatchType;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/**
 * The requests of a run are the highest indexes of its Job. An annotation counts them, and changes
 * in the same write as the parallelism.
 */
public final class KubernetesScheduler implements NodeScheduler {
  private static final String REQUESTED = "muster.dev/requested-pods";
  private static final String BLOCKERS = "MUSTER_KUBERNETES_BLOCKERS";
  private static final String POD = "pod ";

  /** Takes the address and the credentials from the pod. */
  public static final class Provider implements NodeScheduler.Provider {
    @Override
    public NodeScheduler open(Map<String, String> environment) throws IOException {
      var job = environment.get(SchedulerDesk.KUBERNETES_JOB);
      var names = List.of(environment.getOrDefault(BLOCKERS, "").split(","));
      var client = call(() -> new KubernetesClientBuilder().build());
      return new KubernetesScheduler(client, job, names);
    }
  }

  private final KubernetesClient client;
  private final String name;
  private final Blockers blockers;
  private boolean ownsBlockers;

  KubernetesScheduler(KubernetesClient client, String name, List<String> blockerNames) {
    this.client = client;
    this.name = name;
    this.blockers = new Blockers(client, blockerNames, name + "-blockers");
  }

  /** Turns the API server's refusal into the words for the user. */
  static <T> T call(Supplier<T> request) throws IOException {
    try {
      return request.get();
    } catch (KubernetesClientException e) {
      var status = Optional.ofNullable(e.getStatus()).map(refusal -> refusal.getMessage());
      throw new IOException(status.orElse(e.getMessage()), e);
    }
  }

  private Resource<Job> resource() {
    return client.resources(Job.class, JobList.class).withName(name);
  }

  private Job job() throws IOException {
    return Optional.ofNullable(call(() -> resource().get()))
        .orElseThrow(() -> new IOException("the Job " + name + " does not exist"));
  }

  /** A user who has shrunk the Job since has taken the requested pods away first. */
  private static int requested(Job job) {
    var annotations = Objects.requireNonNullElse(job.getMetadata().getAnnotations(), Map.of());
    var words = String.valueOf(annotations.get(REQUESTED)).split(" of ");
    if (words.length != 2 || !(words[0] + words[1]).matches("\\d{2,9}")) {
      return 0;
    }
    boolean isResized = Integer.parseInt(words[1]) != job.getSpec().getParallelism();
    return isResized ? 0 : Integer.parseInt(words[0]);
  }

  @Override
  public SchedulerListing list() throws IOException {
    var job = job();
    if (!ownsBlockers) {
      blockers.endWith(job);
      ownsBlockers = true;
    }
    int pods = job.getSpec().getParallelism();
    int size = pods - requested(job);
    var requests = new ArrayList<Request>();
    var delay = size < pods ? delay(job) : Delay.NONE;
    for (int index = size; index < pods; index++) {
      var host = name + "-" + index;
      requests.add(new Request(POD + host, State.QUEUED, host, index == pods - 1, delay));
    }
    boolean ends =
        job.getMetadata().getDeletionTimestamp() != null
            || Boolean.TRUE.equals(job.getSpec().getSuspend());
    return new SchedulerListing(ends ? 0 : size, Set.of(), "", requests, Set.of());
  }

  /** Kueue holds a pod back after its creation, and a ResourceQuota prevents the creation. */
  private Delay delay(Job job) {
    try {
      var ofKueue = Kueue.manages(job) ? new Kueue(client).delay(job) : Delay.NONE;
      var active = Optional.ofNullable(job.getStatus()).map(JobStatus::getActive).orElse(0);
      boolean lacksPods = active < job.getSpec().getParallelism();
      return ofKueue.equals(Delay.NONE) && lacksPods ? failedCreation(job) : ofKueue;
    } catch (IOException refused) {
      return new Delay("its reason cannot be read: " + refused.getMessage(), false);
    }
  }

  private Delay failedCreation(Job job) throws IOException {
    var fields = Map.of("involvedObject.uid", job.getMetadata().getUid(), "reason", "FailedCreate");
    var events = client.resources(Event.class, EventList.class).withFields(fields);
    // The controller repeats its attempt at least once a minute, but most repeats are not recorded.
    var since = Instant.now().minus(Duration.ofMinutes(10)).toString();
    return call(events::list).getItems().stream()
        .filter(it -> it.getLastTimestamp() != null && it.getLastTimestamp().compareTo(since) > 0)
        .max(Comparator.comparing(Event::getLastTimestamp))
        .map(event -> event.getMessage().replaceFirst("^.*? is forbidden: ", ""))
        .map(reason -> new Delay(reason, reason.contains("exceeded quota")))
        .orElse(Delay.NONE);
  }

  @Override
  public String obey(SchedulerOrder order) throws IOException {
    switch (order) {
      case SchedulerOrder.Submit _ -> {
        var job = job();
        Kueue.requireResizable(job);
        change(job, 1);
        return POD + name + "-" + job.getSpec().getParallelism();
      }
      case SchedulerOrder.Cancel cancel -> {
        var job = job();
        var newest = POD + name + "-" + (job.getSpec().getParallelism() - 1);
        if (requested(job) > 0 && cancel.id().equals(newest)) {
          change(job, -1);
        }
      }
      case SchedulerOrder.KeepOff keepOff -> blockers.block(keepOff.host());
      case SchedulerOrder.Release _, SchedulerOrder.GiveBack _ ->
          throw new IllegalArgumentException("never listed, so never ordered: " + order);
    }
    return "";
  }

  /** The write fails if the parallelism is no longer the one that was read. */
  private void change(Job job, int by) throws IOException {
    int before = job.getSpec().getParallelism();
    var annotations = new HashMap<String, String>();
    Optional.ofNullable(job.getMetadata().getAnnotations()).ifPresent(annotations::putAll);
    annotations.put(REQUESTED, requested(job) + by + " of " + (before + by));
    var patch =
        List.of(
            Map.of("op", "test", "path", "/spec/parallelism", "value", before),
            Map.of("op", "replace", "path", "/spec/parallelism", "value", before + by),
            Map.of("op", "replace", "path", "/spec/completions", "value", before + by),
            Map.of("op", "add", "path", "/metadata/annotations", "value", annotations));
    var text = client.getKubernetesSerialization().asJson(patch);
    call(() -> resource().patch(PatchContext.of(PatchType.JSON), text));
  }

  /** A requested pod that never starts would keep the Job from completing. */
  @Override
  public void end(boolean resumes) throws IOException {
    var job = job();
    if (resumes) {
      return;
    }
    if (requested(job) > 0) {
      change(job, -requested(job));
    }
    blockers.delete();
  }
}
