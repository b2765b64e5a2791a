package dev.muster.master.page;

import dev.muster.protocol.run.Overhead;
import java.util.List;

/** Muster's own cost in words, for the terminal and the dashboard. */
public final class OverheadText {
  /** Until then the first checks and snapshots, which measure their own cost, weigh too much. */
  private static final double SETTLED_SECONDS = 300;

  /** Intervals are whole steps, so they meet the budget only roughly. */
  private static final double TOLERANCE = 1.1;

  private OverheadText() {}

  /** Returns the figures, and a second line if the run has stayed above its budget. */
  public static List<String> lines(Overhead overhead) {
    var figures =
        "%s of training time, budget %s (bookkeeping %s, checks %s, snapshots %s)"
            .formatted(
                Words.percent(overhead.total()),
                Words.percent(overhead.budget()),
                Words.percent(overhead.bookkeeping()),
                Words.percent(overhead.checks()),
                Words.percent(overhead.snapshots()));
    double times = overhead.total() / overhead.budget();
    if (overhead.trainingSeconds() < SETTLED_SECONDS || times <= TOLERANCE) {
      return List.of(figures);
    }
    return List.of(
        figures,
        Words.digits(times)
            + " times the budget: Muster skips nothing that an exact recovery needs, and keeps"
            + " intervals that you set; "
            + advice(overhead));
  }

  private static String advice(Overhead overhead) {
    if (overhead.bookkeeping() >= Math.max(overhead.checks(), overhead.snapshots())) {
      return "longer steps lower the share";
    }
    return overhead.checks() >= overhead.snapshots()
        ? "see the settings muster.checks"
        : "see muster.checkpoint.memory-every";
  }
}
