package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.NonFiniteLossPolicy;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.Optional;

/**
 * Carries out what is decided of a loss that is no number: training goes on, ends, or goes back.
 */
public final class NonFiniteLossHandler {
  private final JobView job;
  private final StepProgress steps;
  private final CheckpointLedger ledger;
  private final NonFiniteLossPolicy losses;
  private final JobEndDecision ending;

  /**
   * Of the groups of one job.
   *
   * @param ledger told which saved states are worth nothing
   */
  public NonFiniteLossHandler(
      JobView job,
      StepProgress steps,
      CheckpointLedger ledger,
      NonFiniteLossPolicy losses,
      JobEndDecision ending) {
    this.job = job;
    this.steps = steps;
    this.ledger = ledger;
    this.losses = losses;
    this.ending = ending;
  }

  /** Why the group ends, and the next one goes on from an earlier step; empty: it does not. */
  Optional<String> told(ToMaster.LossNotFinite told, Effects<JobEvent> fx) {
    if (job.phase() != Phase.TRAINING || !job.isNewest(told.generation())) {
      return Optional.empty();
    }
    losses.told(told).ifPresent(text -> fx.note("loss.not-finite", text));
    return switch (losses.decide(job.config().lossRule(), ledger::savedUpTo)) {
      case NonFiniteLossPolicy.Decision.GoOn() -> Optional.empty();
      case NonFiniteLossPolicy.Decision.Stop(var reason) -> {
        ledger.giveUpAfter(told.since() - 2);
        ending.diverged(reason, fx);
        yield Optional.empty();
      }
      case NonFiniteLossPolicy.Decision.Back(var limit, var reason) -> {
        steps.reached(told.step());
        ledger.giveUpAfter(limit);
        yield Optional.of(reason);
      }
    };
  }
}
