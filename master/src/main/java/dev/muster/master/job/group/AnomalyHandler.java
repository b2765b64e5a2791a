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
  Optional<String> found(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    if (firstKnown == null || found.generation().isBefore(firstKnown)) {
      return Optional.empty(); // an agent repeats what masters with another journal have handled
    }
    if (job.hasStandIns()) {
      return ofStandIns(found, fx);
    }
    switch (found.kind()) {
      case Anomaly.REPLICAS_DIFFER, Anomaly.DEVICE_WRONG -> {
        if (!taints.isUndone(found)) {
          return remedy(found, fx);
        }
        log.record(found, "its steps were rolled back already", fx);
      }
      case Anomaly.STEP_SUSPECT -> {
        if (job.isNewest(found.generation())) {
          return remedy(found, fx);
        }
        log.record(found, "the step is replayed", fx);
      }
      case Anomaly.COLLECTIVE_MISMATCH -> {
        if (job.isNewest(found.generation()) && !job.ending()) {
          return mismatch(found, fx);
        }
        log.record(found, "", fx);
      }
      case Anomaly.DIFFERENCE_CONFIRMED -> {
        log.blamed(found).forEach(strikes::forgive);
        log.record(found, "", fx);
      }
      case Anomaly.WRONG_SIZE -> {
        return wrongSize(found, fx);
      }
      default -> log.report(found, fx);
    }
    return Optional.empty();
  }

  /** A restart is the only remedy for their processes. */
  private Optional<String> ofStandIns(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    if (!found.kind().equals(Anomaly.COLLECTIVE_MISMATCH)) {
      log.report(found, fx);
      return Optional.empty();
    }
    long number = log.record(found, "", fx);
    if (!job.grouped() || !job.isNewest(found.generation())) {
      return Optional.empty();
    }
    var cause = Mismatches.charge(found, job.group(), ending, fx);
    cause.ifPresent(_ -> log.amend(number, "all ranks are restarted"));
    return cause;
  }

  /** The ranks have trained nothing, and wait for the end of their group. */
  private Optional<String> wrongSize(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    var size = found.evidence().getOrDefault("worldSize", "");
    if (!job.isNewest(found.generation()) || !size.matches("[1-9][0-9]{0,8}")) {
      log.record(found, "", fx);
      return Optional.empty();
    }
    job.keepsWorldSize(Integer.parseInt(size), found.text());
    log.record(found, "training continues only at a world size of " + size, fx);
    ending.requireResumableSize(fx);
    return Optional.of("its data needs a world size of " + size);
  }

  /**
   * No process is killed: the end of the group releases the ranks that wait. One that has skipped a
   * call may have committed the step without it, so the step is made again.
   */
  private Optional<String> mismatch(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    var blamed = log.blamed(found);
    long number = log.record(found, "", fx);
    if (!blamed.isEmpty()) {
      taints.rollBack(found, blamed, number, fx);
    }
    return Mismatches.charge(found, job.group(), ending, fx);
  }

  private Optional<String> remedy(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    var blamed = log.blamed(found);
    var decision = policy.decide(found, strikes.onGpu(blamed));
    var remedy = decision.remedy();
    if (remedy == Remedy.REPAIR && blamed.isEmpty()) { // a later group may have copied their state
      remedy = Remedy.ROLL_BACK;
    }
    if (ending.pastLastStep() && remedy != Remedy.NONE) {
      log.record(found, "", fx);
      log.doubt("it was too late for a remedy when this was found: " + found.text(), fx);
      return Optional.empty();
    }
    long number = log.record(found, inWords(remedy, found), fx);
    if (!decision.doubt().isEmpty()) {
      log.doubt(decision.doubt(), fx);
    }
    switch (remedy) {
      case REPAIR -> taints.repair(found, blamed, fx);
      case ROLL_BACK -> taints.rollBack(found, blamed, number, fx);
      case STOP_CHECKING -> blamed.forEach(strikes::forgive);
      default -> {}
    }
    boolean barred = decision.strike() && !ending.pastLastStep() && strike(found, blamed, fx);
    if (barred && remedy == Remedy.NONE) {
      taints.distrustLaterSteps(found, blamed, number, fx);
    }
    return remedy != Remedy.NONE || barred ? Optional.of(cause(found)) : Optional.empty();
  }

  private boolean strike(ToMaster.Anomaly found, List<WorkerId> blamed, Effects<JobEvent> fx) {
    boolean barred = false;
    for (var worker : blamed) {
      barred |= strikes.strike(worker, found, fx);
    }
    if (barred) {
      policy.barred(found);
    }
    return barred;
  }

  private static String inWords(Remedy remedy, ToMaster.Anomaly found) {
    return switch (remedy) {
      case NONE -> "";
      case REPLAY -> "the step is replayed";
      case REPAIR -> "repaired from the other ranks";
      case ROLL_BACK ->
          "training rolls back to step %d or earlier".formatted(TaintRemoval.soundStep(found));
      case STOP_CHECKING -> "training continues without this check";
    };
  }

  private static String cause(ToMaster.Anomaly found) {
    return switch (found.kind()) {
      case Anomaly.REPLICAS_DIFFER -> "the replicas differ at step " + found.step();
      case Anomaly.DEVICE_WRONG -> "a device computed step %d wrongly".formatted(found.step());
      default -> "step %d is suspect".formatted(found.step());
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
  }
}
