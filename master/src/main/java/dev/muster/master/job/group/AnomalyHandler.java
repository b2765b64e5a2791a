package dev.muster.master.job.group;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.AnomalyPolicy;
import dev.muster.master.job.state.AnomalyPolicy.Remedy;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import java.util.List;
import java.util.Optional;

/**
 * Carries out what {@link AnomalyPolicy} decides about the silent failures of workers. A report may
 * arrive while its group ends for another reason, or after the next one was formed.
 */
public final class AnomalyHandler {
  private final JobState job;
  private final AnomalyPolicy policy;
  private final AnomalyLog log;
  private final TaintRemoval taints;
  private final DeviceStrikes strikes;
  private final JobEndDecision ending;
  private Generation firstKnown; // null before the first group

  /** Creates the handler for the groups of one job. */
  public AnomalyHandler(
      JobState job,
      AnomalyPolicy policy,
      AnomalyLog log,
      TaintRemoval taints,
      DeviceStrikes strikes,
      JobEndDecision ending) {
    this.job = job;
    this.policy = policy;
    this.log = log;
    this.taints = taints;
    this.strikes = strikes;
    this.ending = ending;
  }

  /** Records a finding, and returns why the newest group has to end; empty if it need not. */
  Optional<String> found(ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    if (firstKnown == null || anomaly.generation().isBefore(firstKnown)) {
      return Optional.empty(); // an agent repeats what masters with another journal have handled
    }
    if (job.hasStandIns()) {
      return ofStandIns(anomaly, fx);
    }
    switch (anomaly.kind()) {
      case Anomaly.REPLICAS_DIFFER, Anomaly.DEVICE_WRONG -> {
        if (!taints.isUndone(anomaly)) {
          return remedy(anomaly, fx);
        }
        log.record(anomaly, "its steps were rolled back already", fx);
      }
      case Anomaly.STEP_SUSPECT -> {
        if (job.isNewest(anomaly.generation())) {
          return remedy(anomaly, fx);
        }
        log.record(anomaly, "the step is replayed", fx);
      }
      case Anomaly.COLLECTIVE_MISMATCH -> {
        if (job.isNewest(anomaly.generation()) && !job.ending()) {
          return mismatch(anomaly, fx);
        }
        log.record(anomaly, "", fx);
      }
      case Anomaly.DIFFERENCE_CONFIRMED -> {
        log.blamed(anomaly).forEach(strikes::forgive);
        log.record(anomaly, "", fx);
      }
      case Anomaly.WRONG_SIZE -> {
        return wrongSize(anomaly, fx);
      }
      default -> log.report(anomaly, fx);
    }
    return Optional.empty();
  }

  /** A restart is the only remedy for the processes of stand-ins. */
  private Optional<String> ofStandIns(ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    if (!anomaly.kind().equals(Anomaly.COLLECTIVE_MISMATCH)) {
      log.report(anomaly, fx);
      return Optional.empty();
    }
    long number = log.record(anomaly, "", fx);
    if (!job.grouped() || !job.isNewest(anomaly.generation())) {
      return Optional.empty();
    }
    var cause = Mismatches.charge(anomaly, job.group(), ending, fx);
    cause.ifPresent(_ -> log.amend(number, "all ranks are restarted"));
    return cause;
  }

  /** The ranks have trained nothing, and wait for the end of their group. */
  private Optional<String> wrongSize(ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    var size = anomaly.evidence().getOrDefault("worldSize", "");
    if (!job.isNewest(anomaly.generation()) || !size.matches("[1-9][0-9]{0,8}")) {
      log.record(anomaly, "", fx);
      return Optional.empty();
    }
    job.keepsWorldSize(Integer.parseInt(size), anomaly.text());
    log.record(anomaly, "training continues only at a world size of " + size, fx);
    ending.requireResumableSize(fx);
    return Optional.of("its data needs a world size of " + size);
  }

  /**
   * No process is killed: the end of the group releases the ranks that wait. A rank that has
   * skipped a call may have committed the step without that call, so the step is redone.
   */
  private Optional<String> mismatch(ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    var blamed = log.blamed(anomaly);
    long number = log.record(anomaly, "", fx);
    if (!blamed.isEmpty()) {
      taints.rollBack(anomaly, blamed, number, fx);
    }
    return Mismatches.charge(anomaly, job.group(), ending, fx);
  }

  private Optional<String> remedy(ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    var blamed = log.blamed(anomaly);
    var decision = policy.decide(anomaly, strikes.onGpu(blamed));
    var remedy = decision.remedy();
    if (remedy == Remedy.REPAIR && blamed.isEmpty()) { // a later group may have copied their state
      remedy = Remedy.ROLL_BACK;
    }
    if (ending.pastLastStep() && remedy != Remedy.NONE) {
      log.record(anomaly, "", fx);
      log.doubt("it was too late for a remedy when this was found: " + anomaly.text(), fx);
      return Optional.empty();
    }
    long number = log.record(anomaly, inWords(remedy, anomaly), fx);
    if (!decision.doubt().isEmpty()) {
      log.doubt(decision.doubt(), fx);
    }
    switch (remedy) {
      case REPAIR -> taints.repair(anomaly, blamed, fx);
      case ROLL_BACK -> taints.rollBack(anomaly, blamed, number, fx);
      case STOP_CHECKING -> blamed.forEach(strikes::forgive);
      default -> {}
    }
    boolean barred = decision.strike() && !ending.pastLastStep() && strike(anomaly, blamed, fx);
    if (barred && remedy == Remedy.NONE) {
      taints.distrustLaterSteps(anomaly, blamed, number, fx);
    }
    return remedy != Remedy.NONE || barred ? Optional.of(cause(anomaly)) : Optional.empty();
  }

  private boolean strike(ToMaster.Anomaly anomaly, List<WorkerId> blamed, Effects<JobEvent> fx) {
    boolean barred = false;
    for (var worker : blamed) {
      barred |= strikes.strike(worker, anomaly, fx);
    }
    if (barred) {
      policy.barred(anomaly);
    }
    return barred;
  }

  private static String inWords(Remedy remedy, ToMaster.Anomaly anomaly) {
    return switch (remedy) {
      case NONE -> "";
      case REPLAY -> "the step is replayed";
      case REPAIR -> "repaired from the other ranks";
      case ROLL_BACK ->
          "training rolls back to step %d or earlier".formatted(TaintRemoval.soundStep(anomaly));
      case STOP_CHECKING -> "training continues without this check";
    };
  }

  private static String cause(ToMaster.Anomaly anomaly) {
    return switch (anomaly.kind()) {
      case Anomaly.REPLICAS_DIFFER -> "the replicas differ at step " + anomaly.step();
      case Anomaly.DEVICE_WRONG -> "a device computed step %d wrongly".formatted(anomaly.step());
      default -> "step %d is suspect".formatted(anomaly.step());
    };
  }

  /** Returns whether these workers may form a group; if not, the job fails. */
  boolean allowsGroup(List<WorkerId> workers, Effects<JobEvent> fx) {
    var obstacle = taints.obstacle(workers, fx);
    obstacle.ifPresent(why -> ending.diverged(why, fx));
    return obstacle.isEmpty();
  }

  /** The newest group was formed or adopted just now. */
  void formed() {
    firstKnown = firstKnown == null ? job.group().generation() : firstKnown;
    taints.formed();
  }

  /** The members on a node of the newest group have reached a milestone. */
  void reached(ToMaster.Reached reached) {
    taints.reached(reached);
  }

  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    strikes.remind(node, fx);
    log.remind(node, fx);
  }
}
