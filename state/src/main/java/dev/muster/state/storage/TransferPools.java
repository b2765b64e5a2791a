package dev.muster.state.storage;

import dev.muster.state.transfer.TransferPool;
import java.lang.foreign.MemorySegment;
import java.util.stream.Stream;

/**
 * The pools of this process for its own devices. An object store has a separate pool for its
 * connections.
 */
public final class TransferPools {
  /** One thread moves this much in a fraction of a second. */
  private static final long LARGE_BYTES = 256L << 20;

  private static final int THREADS = 16;
  private static final Thread OTHER_THREAD = Thread.ofPlatform().unstarted(() -> {});

  /** For a file system, whose threads mostly wait for a disk or a server. */
  public static final TransferPool FILES =
      new TransferPool("files", THREADS, 128 << 10, LARGE_BYTES);

  /** For snapshots. It is separate so that a recovery does not wait for a slow storage. */
  public static final TransferPool MEMORY =
      new TransferPool(
          "memory", Math.min(THREADS, Runtime.getRuntime().availableProcessors()), 0, LARGE_BYTES);

  private TransferPools() {}

  /** Returns the pool, unless one of the sinks is confined to the caller's thread. */
  public static TransferPool unlessConfined(TransferPool pool, Stream<Sink> sinks) {
    return sinks.anyMatch(Sink::isConfined) ? TransferPool.SEQUENTIAL : pool;
  }

  static boolean isConfined(MemorySegment memory) {
    return !memory.isAccessibleBy(OTHER_THREAD);
  }
}
