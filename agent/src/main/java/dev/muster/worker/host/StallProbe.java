package dev.muster.worker.host;

import dev.muster.worker.agent.Reading;
import java.util.function.UnaryOperator;

/**
 * Asks the kernel about one worker only while it makes no progress, because that reads a file for
 * each of its threads. One thread.
 */
final class StallProbe {
  /** The first 20th of the hang timeout counts as a stall even if the worker had no core. */
  private static final int UNEXAMINED = 20;

  private final long patienceNs;
  private long progress = -1;
  private long progressedNs;
  private long firstStarvedNs = -1; // the kernel's sum when this stall was first examined

  StallProbe(long hangFloorNs) {
    this.patienceNs = hangFloorNs / UNEXAMINED;
  }

  /** Adds whether the process is stopped, and how long it has waited for a core in this stall. */
  Reading examine(Reading page, long nowNs, UnaryOperator<Reading> kernel) {
    if (page.progress() != progress) {
      progress = page.progress();
      progressedNs = nowNs;
      firstStarvedNs = -1;
    }
    if (nowNs - progressedNs < patienceNs) {
      return page;
    }
    var known = kernel.apply(page);
    firstStarvedNs = firstStarvedNs < 0 ? known.starvedNs() : firstStarvedNs;
    return page.withProcess(Math.max(0, known.starvedNs() - firstStarvedNs), known.stopped());
  }
}
