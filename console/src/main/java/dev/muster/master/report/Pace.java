package dev.muster.master.report;

import java.util.ArrayDeque;

/**
 * How long a step takes, from snapshots: one mean duration per interval between two of them, kept
 * for the newest ones. The time between two groups is left out. One thread.
 */
final class Pace {
  private static final int INTERVALS = 64;
  private static final double MILLIS_PER_SECOND = 1e3;

  /** An interval counts as a wait if it takes this much longer than twice the median would. */
  private static final double WAIT_SECONDS = 2;

  private record Interval(double seconds, long steps) {}

  private final ArrayDeque<Interval> intervals = new ArrayDeque<>();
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
      intervals.clear(); // the script's next training
    } else if (step > 0) {
      intervals.addLast(
          new Interval((nowEpochMillis - atEpochMillis) / MILLIS_PER_SECOND, newest - step));
      if (intervals.size() > INTERVALS) {
        intervals.removeFirst();
      }
    }
    step = newest;
    atEpochMillis = nowEpochMillis;
  }

  /**
   * Returns the mean without waits; NaN before the first interval. Steps are heard of at
   * heartbeats, so the median would be a multiple of their interval.
   */
  double usual() {
    double median = quantile(0.5);
    var plain =
        intervals.stream()
            .filter(each -> each.seconds <= 2 * median * each.steps + WAIT_SECONDS)
            .toList();
    return plain.stream().mapToDouble(Interval::seconds).sum()
        / plain.stream().mapToLong(Interval::steps).sum();
  }

  /** NaN before the first interval. */
  double quantile(double q) {
    var sorted = intervals.stream().map(each -> each.seconds / each.steps).sorted().toList();
    return sorted.isEmpty()
        ? Double.NaN
        : sorted.get((int) Math.min(sorted.size() - 1L, Math.round(q * sorted.size())));
  }
}
