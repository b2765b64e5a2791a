package dev.muster.master.report;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;

/** Leaves out most writes of the progress file while only its figures change. Pure. */
final class CalmProgress {
  private static final long CALM_AFTER_NS = 10_000_000_000L;
  private static final long PAUSE_NS = 1_400_000_000L;

  private Progress last = Progress.NONE;
  private long changedNs;
  private long writtenNs;

  /** Returns whether this report is to be written. */
  boolean isDue(Progress next, long nowNs) {
    if (next.state() != RunState.RUNNING || hasNews(next)) {
      changedNs = nowNs;
    }
    last = next;
    boolean due = !isCalm(nowNs) || nowNs - writtenNs >= PAUSE_NS;
    writtenNs = due ? nowNs : writtenNs;
    return due;
  }

  /** Returns whether only figures have changed for a while. */
  boolean isCalm(long nowNs) {
    return nowNs - changedNs >= CALM_AFTER_NS;
  }

  private boolean hasNews(Progress next) {
    return next.state() != last.state()
        || next.standing().condition() != last.standing().condition()
        || next.generation() != last.generation()
        || next.spares() != last.spares()
        || !next.detail().equals(last.detail());
  }
}
