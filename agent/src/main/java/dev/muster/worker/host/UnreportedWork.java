package dev.muster.worker.host;

import dev.muster.os.ProcessUsage;
import dev.muster.protocol.local.ControlPage;
import java.util.concurrent.TimeUnit;
import java.util.function.LongFunction;

/**
 * Counts progress for one worker that cannot count it itself, if the kernel shows it at work: while
 * it starts, and while a long call keeps its reporting thread from running. One thread.
 */
final class UnreportedWork {
  private static final double BUSY_SHARE = 0.1; // of a core; as in Python (work.py)
  private static final double BUSY_BYTES_PER_SECOND = 100_000;
  private static final long INTERVAL_NS = 250_000_000L;
  private static final int LOOKS_PER_START = 16;

  /**
   * A long call cannot be distinguished from a spinning wait, so it gets as long as PyTorch would
   * wait.
   */
  private static final long CALL_NS_MAX = TimeUnit.MINUTES.toNanos(30);

  private final long startIntervalNs;
  private final LongFunction<ProcessUsage> process;
  private final LongFunction<ProcessUsage> withDescendants;
  private long lookedNs;
  private long missedNs; // the report that was due at the last look
  private ProcessUsage before; // null: the last look did not measure

  UnreportedWork(
      long startTimeoutNs,
      long nowNs,
      LongFunction<ProcessUsage> process,
      LongFunction<ProcessUsage> withDescendants) {
    this.startIntervalNs = Math.max(INTERVAL_NS, startTimeoutNs / LOOKS_PER_START);
    this.lookedNs = nowNs;
    this.process = process;
    this.withDescendants = withDescendants;
  }

  void look(ControlPage page, long pid, long nowNs) {
    long dueNs = page.nextReportNs();
    boolean starts = dueNs == 0 && page.phase() == ControlPage.Phase.STARTING;
    long elapsedNs = nowNs - lookedNs;
    if (elapsedNs < (starts ? startIntervalNs : INTERVAL_NS)) {
      return;
    }
    boolean silent = dueNs > 0 && nowNs > dueNs && nowNs - dueNs < CALL_NS_MAX;
    var usage = starts ? withDescendants.apply(pid) : silent ? process.apply(pid) : null;
    if (usage != null && before != null && dueNs == missedNs && isBusy(usage, elapsedNs)) {
      page.progressed();
    }
    before = usage;
    missedNs = dueNs;
    lookedNs = nowNs;
  }

  private boolean isBusy(ProcessUsage usage, long elapsedNs) {
    return usage.cpuNs() - before.cpuNs() >= BUSY_SHARE * elapsedNs
        || usage.bytes() - before.bytes() >= BUSY_BYTES_PER_SECOND * elapsedNs / 1e9;
  }
}
