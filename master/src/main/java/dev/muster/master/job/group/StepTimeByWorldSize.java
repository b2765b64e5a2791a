package dev.muster.master.job.group;

import dev.muster.master.job.state.JobView;
import java.util.TreeMap;

/** How long the steps of a job take with one number of workers or another, as its groups showed. */
final class StepTimeByWorldSize {
  /** Fewer say little: code is compiled, and memory used for the first time. */
  private static final long STEPS_MIN = 10;

  private static final double LEAST_NS = 1e6; // of a group that ends as it begins

  private final JobView job;
  private final boolean early;
  private final TreeMap<Integer, Double> stepNs = new TreeMap<>(); // by the size of the group
  private long sinceNs;
  private long sinceStep;

  /**
   * Creates the estimate for a job that has not trained yet.
   *
   * @param early whether a few steps will do until there are more
   */
  StepTimeByWorldSize(JobView job, boolean early) {
    this.job = job;
    this.early = early;
  }

  /** The newest group trains. */
  void begins(long nowNs) {
    sinceNs = nowNs;
    sinceStep = job.committedStep();
  }

  /** It has trained until now. */
  void look(long nowNs) {
    long steps = job.committedStep() - sinceStep;
    if (steps >= STEPS_MIN || early && !known()) {
      double tookNs = Math.max(nowNs - sinceNs, LEAST_NS);
      stepNs.put(job.group().worldSize(), tookNs / Math.max(1, steps));
    }
  }

  /** Whether any steps were timed. */
  boolean known() {
    return !stepNs.isEmpty();
  }

  /**
   * Returns the step time with this many workers. A world size that has not been measured is scaled
   * linearly from one that has.
   */
  double stepNs(int workers) {
    var near = stepNs.ceilingEntry(workers);
    var known = near == null ? stepNs.lastEntry() : near;
    return known.getValue() * known.getKey() / workers;
  }
}
