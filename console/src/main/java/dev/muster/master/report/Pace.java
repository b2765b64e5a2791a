package dev.muster.master.report;

import java.util.ArrayDeque;

/**
 * How long a step takes, from snapshots: one mean duration per interval between two of them, kept
 * for the newest ones. The time between two groups is left out. One thread.
 */
final class Pace {
  private static final int INTERVALS = 64;
  private static final double MILLIS_PER_SECOND = 1e3;

  private final ArrayDeque<Double> seconds = new ArrayDeque<>();
  private long step = -1;
  private long atEpochMillis;

  /** Another group has made its first step, and the time since the last one was no step's. */
  void beginsAgain() {
    step = -1;
  }

  void stepped(long newest, long nowEpochMillis) {
    if (newest == step) {
      return; // the interval goes on
    }
    if (newest < step) {
      seconds.clear(); // the script's next training
    } else if (step > 0) {
      seconds.addLast((nowEpochMillis - atEpochMillis) / MILLIS_PER_SECOND / (newest - step));
      if (seconds.size() > INTERVALS) {
        seconds.removeFirst();
      }
    }
    step = newest;
    atEpochMillis = nowEpochMillis;
  }

  /** NaN before the first interval. */
  double quantile(double q) {
    var sorted = seconds.stream().sorted().toList();
    return sorted.isEmpty()
        ? Double.NaN
        : sorted.get((int) Math.min(sorted.size() - 1L, Math.round(q * sorted.size())));
  }
}
