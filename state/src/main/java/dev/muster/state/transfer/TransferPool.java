package dev.muster.state.transfer;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * The threads that move blocks to and from one device. All callers share them, so one huge file
 * uses the whole device, and many files do not overload it. Any thread.
 *
 * <p>Starting Pekko takes about a second, longer than a small state takes to move. So the streams
 * start in the background when a large state is first seen, and until they are ready a caller moves
 * its blocks itself.
 */
public final class TransferPool {
  /** Runs each transfer once, in order, on the caller's thread. */
  public static final TransferPool SEQUENTIAL = new TransferPool("sequential", 1, 0, 0);

  private static final long IDLE_SECONDS = 30;

  private final int parallelism;
  private final long requestBytes;
  private final long largeBytes;
  private final ThreadPoolExecutor threads;

  /**
   * Starts no thread yet.
   *
   * @param requestBytes the overhead of one more transfer, in bytes that move in the same time
   * @param largeBytes from this size on, parallel transfers are worth starting the streams
   */
  public TransferPool(String name, int parallelism, long requestBytes, long largeBytes) {
    this.parallelism = parallelism;
    this.requestBytes = requestBytes;
    this.largeBytes = largeBytes;
    this.threads =
        new ThreadPoolExecutor(
            parallelism,
            parallelism,
            IDLE_SECONDS,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(), // each stream adds at most `parallelism` transfers
            Thread.ofPlatform().daemon().name("transfer-" + name + "-", 0).factory());
    threads.allowCoreThreadTimeOut(true);
  }

  /** Starts the streams whatever the size of the state, and waits until they are ready. */
  public static void startStreams() {
    StreamRuntime.start().join();
  }

  /** Returns how many transfers run at once. */
  public int parallelism() {
    return parallelism;
  }

  /** Returns the overhead of one more transfer, in bytes that move in the same time. */
  public long requestBytes() {
    return requestBytes;
  }

  /** Prepares in the background for a state of this size. */
  public void expect(long bytes) {
    if (parallelism > 1 && bytes >= largeBytes) {
      StreamRuntime.start();
    }
  }

  /**
   * Runs all transfers, or as many as began before the first failure. No transfer is running any
   * more when this method returns or throws, so the caller may then free their memory.
   *
   * @param bytes the total size of all transfers
   * @param meanwhile called often on the caller's thread; ends the transfers if it throws
   * @throws IOException the first failure that retries did not mend, or the caller was interrupted
   */
  public void run(List<? extends Transfer> transfers, long bytes, Runnable meanwhile)
      throws IOException {
    var remaining = new ArrayDeque<Transfer>(transfers);
    expect(bytes + remaining.size() * requestBytes);
    try {
      while (remaining.size() == 1 || !remaining.isEmpty() && !streamsAreReady()) {
        remaining.getFirst().run();
        remaining.removeFirst();
        meanwhile.run();
      }
    } catch (TransientException e) {
      if (this == SEQUENTIAL) {
        throw e;
      }
    }
    if (!remaining.isEmpty()) {
      new TransferStream(threads, parallelism).run(remaining, meanwhile);
    }
  }

  private boolean streamsAreReady() {
    return parallelism > 1 && StreamRuntime.isReady();
  }
}
