package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.BadStepPolicy;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.TrainingChecks.SpikeRule;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * Carries out what {@link BadStepPolicy} decides about a loss that is not finite, a spike or a bad
 * batch: training continues, ends, or rolls back.
 */
public final class BadStepHandler {
  private static final Set<String> KINDS =
      Set.of(Anomaly.LOSS_SPIKE, Anomaly.UPDATE_SKIPPED, Anomaly.BATCH_SKIPPED);
  private static final int REMEMBERED = 1024;

  private final JobView job;
  private final StepProgress steps;
  private final CheckpointLedger ledger;
  private final BadStepPolicy losses;
  private final JobEndDecision ending;
  private final AnomalyLog log;
  private final LinkedHashSet<String> recorded = new LinkedHashSet<>();

  /**
   * Creates the handler for the groups of one job.
   *
   * @param ledger notified of the saved states that are rolled back
   */
  public BadStepHandler(
      JobView job,
      StepProgress steps,
      CheckpointLedger ledger,
      BadStepPolicy losses,
      JobEndDecision ending,
      AnomalyLog log) {
    this.job = job;
    this.steps = steps;
    this.ledger = ledger;
    this.losses = losses;
    this.ending = ending;
    this.log = log;
  }

  /** Returns why the group has to end and roll back; empty if it need not. */
  Optional<String> told(ToMaster.LossNotFinite report, Effects<JobEvent> fx) {
    if (job.phase() != Phase.TRAINING || !job.isNewest(report.generation())) {
      return Optional.empty();
    }
    var fields =
        Map.<String, Object>of(
            "step", report.step(), "since", report.steps() == 0 ? 0 : report.since());
    losses
        .told(report)
        .ifPresent(text -> fx.note(new Observation("loss.not-finite", text, fields)));
    if (job.hasStandIns()) {
      return stopOrGoOn(losses.decide(job.config().lossRule(), _ -> OptionalLong.empty()), fx);
    }
    return switch (losses.decide(job.config().lossRule(), ledger::savedUpTo)) {
      case BadStepPolicy.Decision.GoOn _, BadStepPolicy.Decision.Regroup _ -> Optional.empty();
      case BadStepPolicy.Decision.Stop(var reason) -> {
        ledger.giveUpAfter(report.since() - 2);
        ending.diverged(reason, fx);
        yield Optional.empty();
      }
      case BadStepPolicy.Decision.Back(var limit, var reason) -> {
        steps.reached(report.step());
        ledger.giveUpAfter(limit);
        yield Optional.of(reason);
      }
    };
  }

  /** The processes of stand-ins cannot be told to roll back or to skip a batch. */
  private Optional<String> stopOrGoOn(BadStepPolicy.Decision decision, Effects<JobEvent> fx) {
    if (decision instanceof BadStepPolicy.Decision.Stop(var reason)) {
      ending.diverged(reason, fx);
    }
    return Optional.empty();
  }

  /** Returns whether {@link #found} takes anomalies of this kind. */
  static boolean handles(String kind) {
    return KINDS.contains(kind);
  }

  /** Records an anomaly, and returns why the newest group has to end; empty if it need not. */
  Optional<String> found(ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    var checks = job.spec().checks();
    boolean spike = anomaly.kind().equals(Anomaly.LOSS_SPIKE);
    if (job.hasStandIns()) {
      log.report(anomaly, fx);
      return spike
          ? stopOrGoOn(
              losses.spiked(anomaly, checks.lossSpike(), false, _ -> OptionalLong.empty()), fx)
          : Optional.empty();
    }
    if (anomaly.kind().equals(Anomaly.UPDATE_SKIPPED)
        || anomaly.evidence().containsKey("inPlace")) {
      recordOnce(anomaly, "all ranks skip the update of this step", fx);
      return Optional.empty();
    }
    if (spike && (checks.lossSpike() == SpikeRule.GO_ON || checks.lossSpike() == SpikeRule.SKIP)) {
      recordOnce(anomaly, "", fx);
      return Optional.empty();
    }
    if (!job.isNewest(anomaly.generation()) || job.ending() || losses.pending().isPresent()) {
      return Optional.empty(); // the step is not committed, so a later group finds it again
    }
    boolean canSkip = !job.spec().data().leased();
    return carryOut(
        spike
            ? losses.spiked(anomaly, checks.lossSpike(), canSkip, ledger::savedUpTo)
            : losses.failedToLoad(anomaly, checks.badBatches()),
        anomaly,
        fx);
  }

  private Optional<String> carryOut(
      BadStepPolicy.Decision decision, ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    switch (decision) {
      case BadStepPolicy.Decision.GoOn() -> recordOnce(anomaly, "", fx);
      case BadStepPolicy.Decision.Stop(var reason) -> {
        log.record(anomaly, "the run stops", fx);
        ending.failBeforeStep(reason, fx);
      }
      case BadStepPolicy.Decision.Back(var limit, var reason) -> {
        var remedy = "training rolls back and skips %d batches after step %d";
        log.record(anomaly, remedy.formatted(losses.pending().orElseThrow().count(), limit), fx);
        steps.reached(anomaly.soundStep());
        ledger.giveUpAfter(limit);
        return Optional.of(reason);
      }
      case BadStepPolicy.Decision.Regroup(var reason) -> {
        log.record(anomaly, "all ranks skip this batch", fx);
        return Optional.of(reason);
      }
    }
    return Optional.empty();
  }

  /** Steps that a recovery repeats report the same anomaly again. */
  private void recordOnce(ToMaster.Anomaly anomaly, String remedy, Effects<JobEvent> fx) {
    if (recorded.add(anomaly.kind() + " " + anomaly.step() + " " + anomaly.text().hashCode())) {
      log.record(anomaly, remedy, fx);
    }
    if (recorded.size() > REMEMBERED) {
      recorded.removeFirst();
    }
  }
}
