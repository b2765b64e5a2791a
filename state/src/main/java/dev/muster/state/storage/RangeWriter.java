package dev.muster.state.storage;

import dev.muster.os.HugePages;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.util.List;

/**
 * Writes ranges at any place of a new file: directly where the file system allows it, and otherwise
 * through the page cache. Both channels belong to the caller. Any thread.
 */
record RangeWriter(FileChannel cached, DirectChannel direct) {
  /**
   * Writes one range.
   *
   * @param offset a multiple of {@link DirectChannel#BUFFER_BYTES}
   * @param slices the range's bytes, end to end
   */
  void write(long offset, List<MemorySegment> slices) throws IOException {
    if (direct.isUsable()) {
      writeDirectly(offset, slices);
      return;
    }
    long at = offset;
    for (var slice : slices) {
      writeCached(slice, at);
      at += slice.byteSize();
    }
    // The disk then works while other ranges are copied, dirty pages do not fill the memory, and
    // no last fsync blocks for minutes.
    cached.force(false);
  }

  /** Tensors are not aligned as direct I/O requires, so their bytes pass through a buffer. */
  private void writeDirectly(long offset, List<MemorySegment> slices) throws IOException {
    try (var arena = Arena.ofConfined()) {
      var buffer = HugePages.allocate(DirectChannel.BUFFER_BYTES, arena);
      long at = offset;
      long filled = 0;
      for (var slice : slices) {
        for (var rest = slice; rest.byteSize() > 0; ) {
          long bytes = Math.min(rest.byteSize(), buffer.byteSize() - filled);
          MemorySegment.copy(rest, 0, buffer, filled, bytes);
          rest = rest.asSlice(bytes);
          filled += bytes;
          if (filled == buffer.byteSize()) {
            writeFull(buffer, at);
            at += filled;
            filled = 0;
          }
        }
      }
      writeCached(buffer.asSlice(0, filled), at); // the end of the file, of any length
    }
  }

  private void writeFull(MemorySegment buffer, long offset) throws IOException {
    if (direct.write(buffer, offset)) {
      MovedBytes.add(buffer.byteSize());
    } else {
      writeCached(buffer, offset);
    }
  }

  private void writeCached(MemorySegment memory, long offset) throws IOException {
    for (var bytes = memory.asByteBuffer(); bytes.hasRemaining(); ) {
      MovedBytes.add(cached.write(bytes, offset + bytes.position()));
    }
  }
}
