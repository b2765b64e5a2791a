package dev.muster.master.wiring;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Leaves out snapshots of a large job's progress. Each lists every rank, and is written to a file,
 * shown as beans and sent to the other masters. Used on the core's thread.
 */
final class ProgressPacer {
  private static final int FEW_RANKS = 2000;
  private static final long PER_RANK_NS = 250_000;
  private static final long PAUSE_NS_MAX = 4_000_000_000L;
  private static final long REPEAT_NS = 1_900_000_000L;

  private final Consumer<Progress> report;
  private final boolean skipsRepeats;
  private boolean hasNews; // since a snapshot was built
  private Progress last;
  private long lastNs;
  private Supplier<Progress> skipped; // null if the newest was reported
  private RunState reported; // null at first; a change is never left out
  private long pauseNs;
  private long reportedNs;

  ProgressPacer(Consumer<Progress> report) {
    this(report, false);
  }

  /** With {@code skipsRepeats}, a snapshot that has not changed is repeated only now and then. */
  ProgressPacer(Consumer<Progress> report, boolean skipsRepeats) {
    this.skipsRepeats = skipsRepeats;
    this.report = report;
  }

  /** Notes an event that may change the progress. */
  void news() {
    hasNews = true;
  }

  void offer(RunState state, Supplier<Progress> view, long nowNs) {
    skipped = view;
    if (skipsRepeats && !hasNews && state == reported && nowNs - lastNs < REPEAT_NS) {
      return;
    }
    if (state != reported || pauseNs == 0 || nowNs - reportedNs >= pauseNs) {
      reported = state;
      reportedNs = nowNs;
      flush();
    }
  }

  /** Reports the newest snapshot if it was left out. */
  void flush() {
    if (skipped != null) {
      var progress = skipped.get();
      skipped = null;
      hasNews = false;
      int ranks = progress.ranks().size() + progress.spareWorkers().size();
      pauseNs = ranks <= FEW_RANKS ? 0 : Math.min(PAUSE_NS_MAX, ranks * PER_RANK_NS);
      if (!skipsRepeats || reportedNs - lastNs >= REPEAT_NS || !progress.equals(last)) {
        last = progress;
        lastNs = reportedNs;
        report.accept(progress);
      }
    }
  }
}
