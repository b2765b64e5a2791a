package dev.muster.state.storage;

import java.util.concurrent.atomic.LongAdder;

/**
 * How many bytes of state this process has read, written or copied. Hang detection excuses a rank
 * that waits for a state as long as this count grows, so code that moves a state counts each piece
 * when it has been moved, not the whole at the end. Any thread.
 */
public final class MovedBytes {
  private static final LongAdder TOTAL = new LongAdder();

  private MovedBytes() {}

  /** Counts a piece. It does not matter if two layers count the same piece. */
  public static void add(long bytes) {
    TOTAL.add(bytes);
  }

  /** Returns the count since the process started, which never decreases. */
  public static long total() {
    return TOTAL.sum();
  }
}
