package dev.muster.master.job.group;

import dev.muster.master.health.NodeHealthChecks.Slowness;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Recoveries;
import dev.muster.protocol.Generation;

/**
 * When a group that trains ends so that spares on faster nodes take the places of ranks on slow
 * ones: once it is known how long its steps take, and if the rest of them is shorter by more than
 * another group costs.
 */
final class StragglerReplacement {
  static final long NEVER = Long.MAX_VALUE;

  private static final long LOOK_NS = 10_000_000_000L;
  private static final int GAIN = 2; // times the cost, which is an estimate

  private final JobView job;
  private final Recoveries recoveries;
  private Generation generation = Generation.NONE;
  private long sinceNs;
  private long sinceStep;

  StragglerReplacement(JobView job, Recoveries recoveries) {
    this.job = job;
    this.recoveries = recoveries;
  }

  /** For how long the group goes on at least; 0: it ends now. */
  long waitNs(Slowness slow, long nowNs) {
    if (!job.isNewest(generation)) {
      generation = job.group().generation();
      sinceNs = nowNs;
      sinceStep = job.committedStep();
    }
    long trainedNs = nowNs - sinceNs;
    long steps = job.committedStep() - sinceStep;
    if (trainedNs < LOOK_NS || steps <= 0) {
      return LOOK_NS - trainedNs % LOOK_NS;
    }
    double leftNs =
        job.spec().openEnded()
            ? Double.MAX_VALUE
            : (job.spec().steps() - job.committedStep()) * (trainedNs / (double) steps);
    return leftNs * (1 - 1 / slow.factor()) > GAIN * recoveries.restartNs() ? 0 : NEVER;
  }
}
