package dev.muster.protocol.job;

/** How {@code muster.job.stop-within} is spent: the master enforces it, and agents warn of it. */
public final class StopBudget {
  private static final long MANAGED_GRACE_NS = 5_000_000_000L;

  private static final long RESTART_GRACE_NS = 5_000_000_000L;
  private static final long IGNORED_GRACE_NS =
      500_000_000L; // time to learn which rank failed first

  private StopBudget() {}

  /**
   * Returns how long a command's ranks may take to end after one of them has failed. They mostly
   * hang in a collective, where Python runs no handler, so waiting longer saves nothing. An agent
   * extends this time for a rank that writes. A grace period that the user has set counts all the
   * same.
   */
  public static long restartNs(JobSpec job) {
    long usualNs = ScriptStart.ignoresSigterm(job.worker()) ? IGNORED_GRACE_NS : RESTART_GRACE_NS;
    return job.graceNs() == JobSpec.SCRIPT_GRACE_NS ? usualNs : job.graceNs();
  }

  /**
   * Returns how long a command's ranks may take when nothing has failed: time for a long step and a
   * save.
   */
  public static long regroupNs(JobSpec job) {
    return Math.max(job.graceNs(), job.stopWithinNs());
  }

  /**
   * Returns how long a script may run after it has been given the signal of a stop. The default
   * grace period of managed workers is meant for workers that only have to exit.
   */
  public static long scriptNs(JobSpec job) {
    boolean isDefault = job.worker().managed() && job.graceNs() == MANAGED_GRACE_NS;
    return isDefault ? JobSpec.SCRIPT_GRACE_NS : job.graceNs();
  }

  /** Returns how long saving may take. A quarter of the stop is left for the workers to end. */
  public static long savingNs(long stopWithinNs) {
    return stopWithinNs - stopWithinNs / 4;
  }
}
