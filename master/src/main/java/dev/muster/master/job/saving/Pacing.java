package dev.muster.master.job.saving;

import dev.muster.master.checkpoint.Cadence;
import dev.muster.master.checkpoint.Interval.Tier;
import dev.muster.master.checkpoint.RoundCosts;
import dev.muster.master.job.state.FailureRisk;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.SavePacing;
import dev.muster.protocol.core.Effects;

/**
 * Measures the rounds of one tier and chooses the time between them. All it looks at comes from
 * events of the journal, so a replay chooses the same.
 */
final class Pacing {
  private final JobView job;
  private final SavePacing saves;
  private final FailureRisk risk;
  private final String name;
  private final Tier tier;
  private RoundCosts costs = RoundCosts.NONE;
  private Cadence cadence = Cadence.NONE;
  private Cadence noted = Cadence.NONE;
  private boolean open; // a stretch is being measured
  private long sinceNs;
  private long sinceStep;

  Pacing(JobView job, SavePacing saves, FailureRisk risk, String name, Tier tier) {
    this.job = job;
    this.saves = saves;
    this.risk = risk;
    this.name = name;
    this.tier = tier;
  }

  /** From here on steps are made without a round. */
  void start(Effects<JobEvent> fx) {
    open = true;
    mark(fx);
  }

  private void mark(Effects<JobEvent> fx) {
    sinceNs = fx.nowNs();
    sinceStep = job.committedStep();
  }

  /** What has begun is not measured to its end. */
  void stop() {
    open = false;
  }

  void roundBegins(Effects<JobEvent> fx) {
    if (open) {
      costs = costs.outside(fx.nowNs() - sinceNs, job.committedStep() - sinceStep);
    }
    start(fx);
  }

  /**
   * @param step that was ordered
   */
  void roundArrived(long step, Effects<JobEvent> fx) {
    if (open) {
      costs = costs.inside(fx.nowNs() - sinceNs, job.committedStep() - sinceStep, step - sinceStep);
    }
    start(fx);
  }

  /** Returns how long the newest measured round took; 0 before the first. */
  long lastRoundNs() {
    return costs.lastNs();
  }

  /** Until the next round, from the beginning of the former; noted when it is another one. */
  long chosenNs(Effects<JobEvent> fx) {
    var failures = risk.rate(tier, fx.nowNs());
    cadence =
        tier == Tier.MEMORY
            ? saves.copyCadence(costs, failures)
            : Cadence.decide(tier, costs, risk.restartNs(), failures, cadence)
                .atLeast(saves.betweenRoundsNs(costs, failures));
    if (cadence.differs(noted)) {
      noted = cadence;
      fx.note(
          name + ".interval",
          "%s: a round every %.0f s: %s"
              .formatted(name, cadence.intervalNs() / 1e9, cadence.reason()));
    }
    return cadence.intervalNs();
  }
}
