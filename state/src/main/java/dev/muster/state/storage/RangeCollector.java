package dev.muster.state.storage;

import dev.muster.os.HugePages;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * Takes a file's bytes front to back and writes them in ranges, which a disk takes without the page
 * cache. One range is written while the next is filled, and the last byte waits for all writes. One
 * thread.
 */
final class RangeCollector implements WritableByteChannel {
  private final PendingFile out;
  private final long sizeBytes;
  private final Arena arena;
  private final ExecutorService writer = Executors.newSingleThreadExecutor();
  private MemorySegment range;
  private MemorySegment former; // the previous range, which the writer may be writing
  private Future<?> writing = CompletableFuture.completedFuture(null);
  private long offset; // of the range
  private long filled;

  /** The caller still owns the file, and finishes it. */
  RangeCollector(PendingFile out, long sizeBytes) throws IOException {
    this.out = out;
    this.sizeBytes = sizeBytes;
    long rangeBytes = out.divide(sizeBytes).bytes();
    this.arena = Arena.ofShared();
    this.range = HugePages.allocate(rangeBytes, arena);
    this.former = HugePages.allocate(rangeBytes, arena);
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
      passOn();
    }
    return taken;
  }

  private void passOn() throws IOException {
    awaitWriter();
    long at = offset;
    var full = range;
    var slices = List.of(full.asSlice(0, filled));
    offset += filled;
    filled = 0;
    if (offset == sizeBytes) {
      out.writeRange(at, slices);
      return;
    }
    writing =
        writer.submit(() -> {
          out.writeRange(at, slices);
          return null;
        });
    range = former;
    former = full;
  }

  private void awaitWriter() throws IOException {
    try {
      writing.get();
    } catch (ExecutionException e) {
      throw new IOException(e.getCause().getMessage(), e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("the write was interrupted");
    }
  }

  @Override
  public boolean isOpen() {
    return arena.scope().isAlive();
  }

  @Override
  public void close() {
    writer.close();
    arena.close();
  }
}
