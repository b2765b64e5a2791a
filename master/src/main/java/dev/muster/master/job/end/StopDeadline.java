package dev.muster.master.job.end;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.StopBudget;

/**
 * The deadline by which a job must end after a stop request, before a scheduler would kill it.
 * Pure.
 *
 * @param askedNs when the stop was first requested
 * @param withinNs the time for saving the last step and ending the workers
 */
record StopDeadline(long askedNs, long withinNs) {
  /**
   * Stop requests within this time count as one: a signal to a whole job reaches the command, the
   * master and the agents, and each of them asks for the stop.
   */
  private static final long TOGETHER_NS = 2_000_000_000L;

  /** The time kept for the agents' exit and the result, after the workers have ended. */
  private static final long LAST_NS = 1_000_000_000L;

  private static final long SHORTEST_GRACE_NS = 100_000_000L;

  static StopDeadline of(JobSpec job, long nowNs) {
    return new StopDeadline(nowNs, job.stopWithinNs());
  }

  /** Returns whether a request that arrives now is a second one, which asks not to wait. */
  boolean isAgain(long nowNs) {
    return nowNs - askedNs >= TOGETHER_NS;
  }

  /** How long saving may take. */
  long savingNs() {
    return StopBudget.savingNs(withinNs);
  }

  /** Whether the time for saving is used up. */
  boolean isOverdue(long nowNs) {
    return nowNs - askedNs >= savingNs();
  }

  /**
   * Returns the time between SIGTERM and SIGKILL. A script gets the whole grace period: the script
   * may be saving, and to kill it before a scheduler does gains nothing.
   */
  long graceNs(JobSpec job, long nowNs) {
    long leftNs = askedNs + withinNs - LAST_NS - nowNs;
    return job.worker().script()
        ? job.graceNs()
        : Math.min(job.graceNs(), Math.max(SHORTEST_GRACE_NS, leftNs));
  }

  /**
   * Returns how long the workers may take to end. A script's grace period follows Muster's save.
   */
  long endNs(JobSpec job, long nowNs) {
    return job.worker().script() ? withinNs + StopBudget.scriptNs(job) : graceNs(job, nowNs);
  }
}
