package dev.muster.protocol.job;

/** How {@code muster.job.stop-within} is spent: the master enforces it, and agents warn of it. */
public final class StopBudget {
  private static final long MANAGED_GRACE_NS = 5_000_000_000L;

  private StopBudget() {}

  /**
   * Returns how long a script may run after it has been given the signal of a stop. The default
   * grace period of managed workers is meant for those that only have to exit.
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
