package dev.muster.cli.process;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.TimeUnit;

/**
 * Whether a process that died is started anew: not one that dies again and again, but one that dies
 * once a day is, for months. Pure.
 */
final class RestartLimit {
  static final long WINDOW_NS = TimeUnit.MINUTES.toNanos(5);

  private final int most;
  private final Deque<Long> restartsNs = new ArrayDeque<>(); // of the last minutes

  /**
   * Creates a limit with no restarts counted.
   *
   * @param most restarts within {@link #WINDOW_NS}; 0: none at all
   */
  RestartLimit(int most) {
    this.most = most;
  }

  /** Counts a restart, if there may be one now. */
  boolean takes(long nowNs) {
    while (!restartsNs.isEmpty() && nowNs - restartsNs.getFirst() >= WINDOW_NS) {
      restartsNs.removeFirst();
    }
    if (restartsNs.size() >= most) {
      return false;
    }
    restartsNs.addLast(nowNs);
    return true;
  }
}
