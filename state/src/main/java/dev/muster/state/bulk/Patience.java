package dev.muster.state.bulk;

/**
 * Waits for a stream beside the connection: sleeps until the driver has done work, looks at the
 * connection, and ends when there was no progress for too long. One thread.
 */
final class Patience {
  /** A longer wait was a pause of this process, which says nothing about the network. */
  private static final long WAIT_NS_MAX = 100_000_000;

  private static final long LOOK_EVERY_NS = 1_000_000;

  private final Link link;
  private final Link.Watch watch;
  private final DriverThread driver;
  private final long stallMs;
  private long seen;
  private long waitedNs;
  private long lookedAfterNs;

  Patience(Link link, Link.Watch watch, DriverThread driver, long stallMs) {
    this.link = link;
    this.watch = watch;
    this.driver = driver;
    this.stallMs = stallMs;
    this.seen = driver.signals();
  }

  /** Waits between two attempts, unless the last attempt has made progress. */
  void wait(boolean progress) throws TransferException {
    if (progress) {
      waitedNs = 0;
      lookedAfterNs = 0;
      return;
    }
    long startNs = System.nanoTime();
    driver.await(seen);
    seen = driver.signals();
    waitedNs += Math.min(System.nanoTime() - startNs, WAIT_NS_MAX);
    if (waitedNs - lookedAfterNs >= LOOK_EVERY_NS) {
      lookedAfterNs = waitedNs;
      look();
    }
  }

  private void look() throws TransferException {
    watch.look();
    if (Thread.currentThread().isInterrupted()) {
      throw TransferException.of(
          TransferException.Kind.CLOSED, "interrupted here: peer=" + link.peer());
    }
    if (waitedNs > stallMs * 1_000_000) {
      throw TransferException.stalled(link.peer(), stallMs);
    }
  }
}
