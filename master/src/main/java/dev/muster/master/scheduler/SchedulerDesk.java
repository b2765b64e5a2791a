package dev.muster.master.scheduler;

import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.supply.ReplacementPolicy;
import dev.muster.master.supply.SchedulerOrder;
import dev.muster.master.supply.SchedulerOrder.Outcome;
import dev.muster.protocol.job.MasterSettings;
import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.Result;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Talks to a master's scheduler on a thread of its own, since a call may block for long. */
public final class SchedulerDesk {
  /** The desk of a run that may not ask for nodes. */
  public static final SchedulerDesk NONE = new SchedulerDesk(0, 0, Map.of(), _ -> {});

  /** Set in the pods of {@code muster kubernetes --replace-nodes}. */
  public static final String KUBERNETES_JOB = "MUSTER_KUBERNETES_JOB";

  private static final Logger LOG = LoggerFactory.getLogger(SchedulerDesk.class);
  private static final long END_SECONDS = 15;
  private static final long SLURM_GRACE_NS = TimeUnit.SECONDS.toNanos(10);

  /** A Job replaces a pod that has ended after 10 s, and the new pod has to start. */
  private static final long KUBERNETES_GRACE_NS = TimeUnit.SECONDS.toNanos(30);

  private final int cap;
  private final int queuedSpares;
  private final Map<String, String> environment;
  private final Consumer<JobEvent> core;
  private final ExecutorService thread =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("scheduler").factory());
  private NodeScheduler scheduler; // null before its first use

  private SchedulerDesk(
      int cap, int queuedSpares, Map<String, String> environment, Consumer<JobEvent> core) {
    this.cap = cap;
    this.queuedSpares = queuedSpares;
    this.environment = environment;
    this.core = core;
  }

  /** Creates a desk, without contacting the scheduler. */
  public static SchedulerDesk of(
      MasterSettings settings, Map<String, String> environment, Consumer<JobEvent> core) {
    return new SchedulerDesk(settings.replaceNodes(), settings.queuedSpares(), environment, core);
  }

  /** Returns whether a process with these variables can ask a scheduler for nodes. */
  public static boolean isOffered(Map<String, String> environment) {
    return environment.containsKey(KUBERNETES_JOB) || SlurmScheduler.isOffered(environment);
  }

  /** Returns the events that a new leader's core gets after its start. */
  public List<JobEvent> first() {
    boolean isPod = environment.containsKey(KUBERNETES_JOB);
    var policy =
        new ReplacementPolicy(
            cap, isPod ? 0 : queuedSpares, isPod ? KUBERNETES_GRACE_NS : SLURM_GRACE_NS);
    return cap == 0 ? List.of() : List.of(new JobEvent.SchedulerReady(policy, isPod));
  }

  /** Returns at once; the core gets the answer as an event. */
  public void ask(JobAction.AskScheduler question) {
    thread.execute(() -> {
      var outcomes = new ArrayList<Outcome>();
      question.orders().forEach(order -> outcomes.add(obey(order)));
      try {
        var listing = scheduler().list();
        core.accept(new JobEvent.SchedulerAnswered(question.number(), outcomes, listing, ""));
      } catch (IOException | RuntimeException | LinkageError e) {
        core.accept(new JobEvent.SchedulerAnswered(question.number(), outcomes, null, words(e)));
      }
    });
  }

  private Outcome obey(SchedulerOrder order) {
    try {
      return new Outcome(order, scheduler().obey(order), "");
    } catch (IOException | RuntimeException | LinkageError e) {
      return new Outcome(order, "", words(e));
    }
  }

  private static String words(Throwable refusal) {
    LOG.info("the scheduler has refused", refusal);
    var text = refusal instanceof IOException ? "" + refusal.getMessage() : refusal.toString();
    return text.strip().replaceAll("\\s*\\R\\s*", "; ").replaceAll("\\p{Cntrl}", "?");
  }

  private NodeScheduler scheduler() throws IOException {
    if (scheduler == null && environment.containsKey(KUBERNETES_JOB)) {
      var loader = Storages.bundledModules();
      Thread.currentThread().setContextClassLoader(loader);
      scheduler =
          ServiceLoader.load(NodeScheduler.Provider.class, loader)
              .findFirst()
              .orElseThrow(() -> new IOException("this installation has no client for Kubernetes"))
              .open(environment);
    } else if (scheduler == null) {
      scheduler = new SlurmScheduler(environment, SlurmClients::new);
    }
    return scheduler;
  }

  /** The run is over. Waits a few seconds for its last calls to the scheduler. */
  public void end(Result result) {
    if (cap == 0) {
      return;
    }
    try {
      thread
          .submit(() -> {
            scheduler().end(result.exitCode() == ExitCode.REQUEUE);
            return null;
          })
          .get(END_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException e) {
      LOG.warn("the run's requests may have been left with its scheduler", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
