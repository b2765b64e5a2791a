package dev.muster.state.storage;

import dev.muster.state.transfer.TransferPool;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.channels.WritableByteChannel;
import java.util.List;

/**
 * A file being written, either front to back by one thread or in ranges; no reader sees it before
 * it is finished.
 */
public interface PendingFile extends WritableByteChannel {
  /**
   * How a file is cut for {@link #writeRange}.
   *
   * @param bytes of each range but the last
   * @param pool runs the ranges
   */
  record Ranges(long bytes, TransferPool pool) {
    /** For a file that must be written front to back. */
    public static final Ranges IN_ORDER = new Ranges(8 << 20, TransferPool.SEQUENTIAL);
  }

  /** Announces the size of the file, before its first byte. */
  default Ranges divide(long sizeBytes) throws IOException {
    return Ranges.IN_ORDER;
  }

  /**
   * Writes one of the ranges that {@link #divide} chose, on a thread of their pool.
   *
   * @param slices its bytes end to end
   */
  default void writeRange(long offset, List<MemorySegment> slices) throws IOException {
    for (var slice : slices) {
      for (var bytes = slice.asByteBuffer(); bytes.hasRemaining(); ) {
        MovedBytes.add(write(bytes));
      }
    }
  }

  /**
   * Makes the file durable and gives it its name.
   *
   * @throws IOException indefinite: the file may have its name by now; all of its bytes are in it
   *     then
   */
  void finish() throws IOException;

  /** Removes the written bytes, unless the file was finished. */
  @Override
  void close() throws IOException;
}
