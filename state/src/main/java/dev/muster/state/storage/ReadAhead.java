package dev.muster.state.storage;

import java.io.IOException;
import java.lang.foreign.MemorySegment;

/**
 * Extends a small read by as many following bytes as cost no extra time. A state of thousands of
 * small tensors, asked for one after the other, takes a few reads. One thread.
 */
final class ReadAhead implements StoredFile {
  private final StoredFile file;
  private final long sizeBytes;
  private long from;
  private byte[] ahead = {};

  ReadAhead(StoredFile file) throws IOException {
    this.file = file;
    this.sizeBytes = file.sizeBytes();
  }

  @Override
  public String name() {
    return file.name();
  }

  @Override
  public long sizeBytes() {
    return sizeBytes;
  }

  @Override
  public long seekBytes() {
    return file.seekBytes();
  }

  @Override
  public void read(long offset, MemorySegment target) throws IOException {
    long bytes = target.byteSize();
    if (bytes >= file.seekBytes() || offset + bytes > sizeBytes) {
      file.read(offset, target);
      return;
    }
    if (offset < from || offset + bytes > from + ahead.length) {
      var next = new byte[(int) Math.min(file.seekBytes(), sizeBytes - offset)];
      file.read(offset, MemorySegment.ofArray(next));
      ahead = next;
      from = offset;
    }
    MemorySegment.copy(MemorySegment.ofArray(ahead), offset - from, target, 0, bytes);
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
