package dev.muster.worker.host;

import java.nio.file.Path;

/**
 * The part of shared memory that is left to a script's loader workers. They take it batch by batch
 * and die when it is full, whereas a snapshot can go to disk. Any thread.
 */
final class LoaderRoom {
  /** As in python/muster/_tensors/host_memory.py. */
  private static final long BYTES_MIN = 512L << 20;

  private static final long BYTES_MAX = 16L << 30;

  private volatile boolean exhausted;

  /** Returns what stays free of a file system of this size. */
  static long reserveBytes(long totalBytes) {
    return Math.min(totalBytes, Math.clamp(totalBytes / 8, BYTES_MIN, BYTES_MAX));
  }

  /** Returns what snapshots may still take there. */
  long forSnapshots(Path shared) {
    var folder = shared.toFile();
    return exhausted ? 0 : folder.getUsableSpace() - reserveBytes(folder.getTotalSpace());
  }

  /** Whether the snapshots that are there have to leave. */
  boolean isShort(Path shared) {
    var folder = shared.toFile();
    return exhausted || folder.getUsableSpace() < reserveBytes(folder.getTotalSpace()) / 2;
  }

  /** The script has failed for lack of it, and gets all of it from now on. */
  void exhaust() {
    exhausted = true;
  }

  boolean isExhausted() {
    return exhausted;
  }
}
