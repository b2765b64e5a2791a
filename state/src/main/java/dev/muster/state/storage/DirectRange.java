package dev.muster.state.storage;

import dev.muster.os.HugePages;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/** Reads a range of a file in pieces of any size, through an aligned buffer. One thread. */
final class DirectRange implements StoredFile.Range {
  private final PosixFile cached;
  private final DirectChannel direct;
  private final long end;
  private final Arena arena = Arena.ofConfined();
  private final MemorySegment buffer = HugePages.allocate(DirectChannel.BUFFER_BYTES, arena);
  private MemorySegment unread = MemorySegment.NULL; // of the buffer
  private long offset;

  /**
   * Reads nothing yet.
   *
   * @param cached the same file, which reads the bytes that direct I/O does not, or reports the
   *     error
   */
  DirectRange(PosixFile cached, DirectChannel direct, long offset, long bytes) {
    this.cached = cached;
    this.direct = direct;
    this.offset = offset;
    this.end = offset + bytes;
  }

  @Override
  public void read(MemorySegment target) throws IOException {
    var rest = target;
    while (rest.byteSize() > 0 && (unread.byteSize() > 0 || refill())) {
      long bytes = Math.min(rest.byteSize(), unread.byteSize());
      MemorySegment.copy(unread, 0, rest, 0, bytes);
      unread = unread.asSlice(bytes);
      rest = rest.asSlice(bytes);
      offset += bytes;
    }
    cached.readCached(offset, rest);
    offset += rest.byteSize();
  }

  /** Returns whether the buffer now has the byte at the offset. */
  private boolean refill() {
    long block = direct.blockBytes();
    long skipped = offset % block;
    long wanted = Math.ceilDiv(Math.max(0, end - offset) + skipped, block) * block;
    long read =
        direct.read(buffer.asSlice(0, Math.min(wanted, buffer.byteSize())), offset - skipped);
    MovedBytes.add(read);
    unread = buffer.asSlice(skipped, Math.max(0, read - skipped));
    return unread.byteSize() > 0;
  }

  @Override
  public void close() {
    arena.close();
  }
}
