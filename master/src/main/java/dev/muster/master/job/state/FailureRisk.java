package dev.muster.master.job.state;

import dev.muster.master.checkpoint.Exposure;
import dev.muster.master.checkpoint.FailureRate;
import dev.muster.master.checkpoint.Interval.Tier;

/** How often this job fails and what that costs, as far as it has been seen: how often to save. */
public final class FailureRisk {
  private final Exposure exposure;
  private final Recoveries recoveries;

  /** Creates the estimate for one job. */
  public FailureRisk(Exposure exposure, Recoveries recoveries) {
    this.exposure = exposure;
    this.recoveries = recoveries;
  }

  /** Returns the rate of the failures that a save on this tier protects against. */
  public FailureRate rate(Tier tier, long nowNs) {
    return exposure.rate(tier, nowNs);
  }

  /** From a failure until training goes on. */
  public long restartNs() {
    return recoveries.restartNs();
  }
}
