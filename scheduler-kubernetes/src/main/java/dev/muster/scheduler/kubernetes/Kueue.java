package dev.muster.scheduler.kubernetes;

import static dev.muster.scheduler.kubernetes.KubernetesScheduler.call;

import dev.muster.master.supply.SchedulerListing.Delay;
import io.fabric8.kubernetes.api.model.batch.v1.Job;
import io.fabric8.kubernetes.client.KubernetesClient;
import java.io.IOException;
import tools.jackson.databind.JsonNode;

/** The rules of Kueue, which may have admitted the run's Job. */
record Kueue(KubernetesClient client) {
  private static final String PREFIX = "kueue.x-k8s.io/";
  private static final String WORKLOADS =
      "/apis/kueue.x-k8s.io/v1beta2/namespaces/%s/workloads?labelSelector=%sjob-uid%%3D%s";

  /** Kueue marks the pod template of each Job that it starts, also of a Job without a queue. */
  static boolean manages(Job job) {
    var pods = job.getSpec().getTemplate().getMetadata();
    return job.getMetadata().getLabels().containsKey(PREFIX + "queue-name")
        || pods.getAnnotations().containsKey(PREFIX + "workload")
        || pods.getLabels().containsKey(PREFIX + "podset");
  }

  /**
   * Refuses a Job that Kueue would suspend at a change of its size. The annotation does not tell,
   * because a Kueue without elastic jobs ignores it. A Kueue with elastic jobs adds a scheduling
   * gate.
   */
  static void requireResizable(Job job) throws IOException {
    var gates = job.getSpec().getTemplate().getSpec().getSchedulingGates();
    if (manages(job)
        && gates.stream().noneMatch(it -> it.getName().equals(PREFIX + "elastic-job"))) {
      throw new IOException(
          "Kueue would evict the whole run, because its Job is not elastic; that needs Kueue 0.18"
              + " or its feature ElasticJobsViaWorkloadSlices, and --label "
              + PREFIX
              + "queue-name=QUEUE on the line of muster kubernetes");
    }
  }

  /** Returns why the Job's newest size is not admitted. */
  Delay delay(Job job) throws IOException {
    var metadata = job.getMetadata();
    var text =
        call(() ->
            client.raw(WORKLOADS.formatted(metadata.getNamespace(), PREFIX, metadata.getUid())));
    if (text == null) {
      return Delay.NONE;
    }
    var workloads = client.getKubernetesSerialization().unmarshal(text, JsonNode.class);
    return workloads
        .path("items")
        .valueStream()
        .map(workload -> workload.at("/status/conditions"))
        .filter(conditions -> conditions.valueStream().noneMatch(it -> is(it, "Finished", "True")))
        .flatMap(JsonNode::valueStream)
        .filter(condition -> is(condition, "QuotaReserved", "False"))
        .map(condition -> new Delay("Kueue: " + condition.path("message").asString(), true))
        .findFirst()
        .orElse(Delay.NONE);
  }

  private static boolean is(JsonNode condition, String type, String status) {
    return condition.path("type").asString().equals(type)
        && condition.path("status").asString().equals(status);
  }
}
