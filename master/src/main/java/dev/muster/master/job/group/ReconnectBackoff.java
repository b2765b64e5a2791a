package dev.muster.master.job.group;

/**
 * When a node that the others do not reach is tried again: later each time, also when it was back
 * in between, so that a link that comes and goes does not end a group again and again.
 *
 * @param tries since it was well for long
 * @param dueNs when the next try is due
 */
record ReconnectBackoff(int tries, long dueNs) {
  static final ReconnectBackoff NEW = new ReconnectBackoff(0, Long.MIN_VALUE);

  private static final long FIRST_NS = 5_000_000_000L;
  private static final int DOUBLINGS_MAX = 6; // 5 min 20 s
  private static final long FORGIVEN_NS = 1_800_000_000_000L;

  private static long waitNs(int tries) {
    return FIRST_NS << Math.min(tries, DOUBLINGS_MAX);
  }

  /** The others go on without it. */
  ReconnectBackoff leftOut(long nowNs) {
    boolean well = dueNs != Long.MIN_VALUE && nowNs - dueNs > FORGIVEN_NS;
    return new ReconnectBackoff(well ? 0 : tries, nowNs + waitNs(well ? 0 : tries));
  }

  /** Now, once more. */
  ReconnectBackoff tried(long nowNs) {
    return new ReconnectBackoff(tries + 1, nowNs + waitNs(tries + 1));
  }

  ReconnectBackoff dueAt(long nowNs) {
    return new ReconnectBackoff(tries, nowNs);
  }
}
