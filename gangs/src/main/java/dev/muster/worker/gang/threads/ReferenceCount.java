package dev.muster.worker.gang.threads;

import java.util.concurrent.atomic.AtomicInteger;

/** Counts who needs something, its maker first, and gives it up after the last one. Any thread. */
final class ReferenceCount {
  private final AtomicInteger count = new AtomicInteger(1);
  private final Runnable giveUp;

  ReferenceCount(Runnable giveUp) {
    this.giveUp = giveUp;
  }

  /** False: it was given up before. */
  boolean enter() {
    return count.updateAndGet(now -> now == 0 ? 0 : now + 1) > 0;
  }

  /** Whether this was the last one. */
  boolean leave() {
    boolean last = count.decrementAndGet() == 0;
    if (last) {
      giveUp.run();
    }
    return last;
  }
}
