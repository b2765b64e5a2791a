package dev.muster.state.storage;

import dev.muster.os.HugePages;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;
import java.util.List;

/**
 * Takes a file's bytes front to back and writes them in ranges, which a disk takes without the page
 * cache. The last byte completes the last range. One thread.
 */
final class RangeCollector implements WritableByteChannel {
  private final PendingFile out;
  private final long sizeBytes;
  private final Arena arena;
  private final MemorySegment range;
  private long offset; // of the range
  private long filled;

  /** The file stays the caller's, who finishes it. */
  RangeCollector(PendingFile out, long sizeBytes) throws IOException {
    this.out = out;
    this.sizeBytes = sizeBytes;
    long rangeBytes = out.divide(sizeBytes).bytes();
    this.arena = Arena.ofConfined();
    this.range = HugePages.allocate(rangeBytes, arena);
  }

  @Override
  public int write(ByteBuffer bytes) throws IOException {
    long room = Math.min(range.byteSize(), sizeBytes - offset) - filled;
    if (room == 0 && bytes.hasRemaining()) {
      throw new IllegalStateException("the file is longer than announced: sizeBytes=" + sizeBytes);
    }
    int taken = (int) Math.min(room, bytes.remaining());
    MemorySegment.copy(MemorySegment.ofBuffer(bytes), 0, range, filled, taken);
    bytes.position(bytes.position() + taken);
    filled += taken;
    if (taken > 0 && taken == room) {
      out.writeRange(offset, List.of(range.asSlice(0, filled)));
      offset += filled;
      filled = 0;
    }
    return taken;
  }

  @Override
  public boolean isOpen() {
    return arena.scope().isAlive();
  }

  @Override
  public void close() {
    arena.close();
  }
}
