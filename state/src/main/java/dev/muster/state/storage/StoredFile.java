package dev.muster.state.storage;

import java.io.Closeable;
import java.io.IOException;
import java.lang.foreign.MemorySegment;

/** A finished file, open for reading at any place. Any thread; reads may overlap. */
public interface StoredFile extends Closeable {
  /** For messages. */
  String name();

  long sizeBytes() throws IOException;

  /**
   * What one more {@link #read} costs, in bytes that are read as fast: less may as well be read.
   */
  default long seekBytes() {
    return 64 << 10;
  }

  /**
   * Fills {@code target}, of any size, with the bytes from {@code offset} on.
   *
   * @throws DamagedCheckpointException the file ends before that
   */
  void read(long offset, MemorySegment target) throws IOException;

  /** Consecutive bytes of a file, read front to back. One thread. */
  interface Range extends Closeable {
    /** Fills {@code target} with the next bytes. */
    void read(MemorySegment target) throws IOException;

    @Override
    default void close() throws IOException {}
  }

  /** Opens a range that is read in several pieces, but for which one request is enough. */
  default Range range(long offset, long bytes) throws IOException {
    return new Range() {
      private long at = offset;

      @Override
      public void read(MemorySegment target) throws IOException {
        StoredFile.this.read(at, target);
        at += target.byteSize();
      }
    };
  }
}
