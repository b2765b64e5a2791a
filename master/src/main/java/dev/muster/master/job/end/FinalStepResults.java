package dev.muster.master.job.end;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.StatusLine;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.List;

/**
 * Tracks the time between the last step and the job's end: each rank reports its result, rank 0
 * evaluates, and the checkpoint of the step reaches storage.
 */
public final class FinalStepResults {
  /** How long a failed job saves. A longer wait would cost more than the last steps. */
  static final long CHECKPOINT_NS = 300_000_000_000L;

  private static final String LAST_CHECKPOINT = "last-checkpoint";

  /** Follows the digest of a rank whose parameters may differ from the other ranks' on purpose. */
  private static final String OWN = "/own";

  private final JobView job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final StatusLine status;
  private final AnomalyLog anomalies;
  private ToMaster.WorkerFinished trained; // newest of any rank and generation; null: none
  private ToMaster.WorkerFinished evaluated; // of rank 0; null before
  private boolean awaitsCheckpoint;

  /**
   * No rank has made the last step yet.
   *
   * @param fleet notified of the workers that have finished
   */
  public FinalStepResults(
      JobView job, StepProgress steps, Fleet fleet, StatusLine status, AnomalyLog anomalies) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.status = status;
    this.anomalies = anomalies;
  }

  void forget() {
    trained = null;
    evaluated = null;
    awaitsCheckpoint = false;
  }

  /**
   * A rank of the newest group has made the last step; rank 0 reports the step once it has
   * evaluated.
   *
   * @return false if the rank's group is over, so that the rank finishes again in the next group
   */
  boolean told(ToMaster.WorkerFinished message, Effects<JobEvent> fx) {
    steps.reached(message.step());
    checkDigest(message, fx);
    trained = message;
    boolean rankZero = job.group().rankOf(message.worker()).orElse(-1) == 0;
    if (!job.grouped() && !rankZero) {
      return false;
    }
    status.says(
        Doing.FINISHING,
        job.restartsAsWhole()
            ? "the script has ended"
            : "the last step is committed; rank 0 evaluates",
        fx);
    fleet.worker(message.worker()).ifPresent(w -> fleet.finished(w, true));
    evaluated = rankZero ? message : evaluated;
    return true;
  }

  /** Data-parallel ranks hold the same parameters; a difference is a defect and is reported. */
  private void checkDigest(ToMaster.WorkerFinished message, Effects<JobEvent> fx) {
    if (trained != null && !digestOf(trained).equals(digestOf(message))) {
      fx.note(
          "parameters.differ",
          "parameters differ: worker=%s digest=%s, worker=%s digest=%s"
              .formatted(trained.worker(), digestOf(trained), message.worker(), digestOf(message)));
      boolean bothMustAgree = mustAgree(trained) && mustAgree(message);
      boolean compared = job.spec().checks().replicas() > 0;
      if (bothMustAgree && compared && trained.generation().equals(message.generation())) {
        anomalies.doubt(
            "the ranks' parameters differ after the last step. If that is intended, set"
                + " muster.checks.replicas=0",
            fx);
      }
    }
  }

  private static boolean mustAgree(ToMaster.WorkerFinished message) {
    return !message.parametersDigest().isEmpty() && !message.parametersDigest().endsWith(OWN);
  }

  private static String digestOf(ToMaster.WorkerFinished message) {
    return message.parametersDigest().replace(OWN, "");
  }

  /** Marks finished workers as unfinished, since they continue in another group. */
  void undo() {
    if (fleet.count().finished() > 0) {
      fleet.workers(Worker::finished).forEach(w -> fleet.finished(w, false));
    }
  }

  /** Whether members of the group have finished, so that there is nothing more to commit. */
  boolean begun() {
    return job.grouped() && fleet.count().finishedMembers() > 0;
  }

  boolean evaluated() {
    return evaluated != null;
  }

  /** Whether other members of a living group have yet to report their digest. */
  boolean othersAwaited() {
    return job.grouped() && fleet.count().open() > 0;
  }

  /**
   * Begins to wait for the last checkpoint, which is all that remains.
   *
   * @return whether the wait begins with this call
   */
  boolean awaitCheckpoint(long withinNs, Effects<JobEvent> fx) {
    if (awaitsCheckpoint) {
      return false;
    }
    awaitsCheckpoint = true;
    status.says(Doing.FINISHING, "the last step is being saved to storage", fx);
    limitCheckpoint(withinNs, fx);
    return true;
  }

  /**
   * Starts the timer of the last checkpoint, again after a change of master, which loses timers.
   */
  void limitCheckpoint(long withinNs, Effects<JobEvent> fx) {
    if (awaitsCheckpoint) {
      fx.timer(LAST_CHECKPOINT, withinNs, new JobEvent.LastCheckpointOverdue());
    }
  }

  double loss() {
    return evaluated() ? evaluated.loss() : Double.NaN;
  }

  List<String> report() {
    return evaluated() ? evaluated.report() : List.of();
  }

  String parametersDigest() {
    return trained == null ? "" : digestOf(trained);
  }
}
