package dev.muster.state.storage;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A pending file on a disk: bytes go to a temporary name beside it, then in this order the bytes
 * are made durable, the file gets its name, the name is made durable. After a crash between any two
 * of these there is the former file or the whole new one.
 */
final class AtomicFile implements PendingFile {
  static final long RANGE_BYTES = 32 << 20;

  private final Disk disk;
  private final Path file;
  private final Path temporary;
  private final Disk.NewFile out;
  private final AtomicLong writtenBytes = new AtomicLong();
  private RangeWriter anywhere; // null while the file is written front to back
  private boolean renamed;

  /**
   * @param temporary on the same file system; must not exist
   */
  AtomicFile(Disk disk, Path file, Path temporary) throws IOException {
    this.disk = disk;
    this.file = file;
    this.temporary = temporary;
    this.out = disk.create(temporary);
  }

  @Override
  public int write(ByteBuffer bytes) throws IOException {
    try {
      int n = out.write(bytes);
      writtenBytes.addAndGet(n);
      return n;
    } catch (IOException e) {
      throw failed("write", e);
    }
  }

  @Override
  public Ranges divide(long sizeBytes) {
    anywhere = sizeBytes > RANGE_BYTES ? out.anywhere(sizeBytes).orElse(null) : null;
    return anywhere == null ? Ranges.IN_ORDER : new Ranges(RANGE_BYTES, TransferPools.FILES);
  }

  @Override
  public void writeRange(long offset, List<MemorySegment> slices) throws IOException {
    if (anywhere == null) {
      PendingFile.super.writeRange(offset, slices);
      return;
    }
    try {
      anywhere.write(offset, slices);
      writtenBytes.addAndGet(slices.stream().mapToLong(MemorySegment::byteSize).sum());
    } catch (IOException e) {
      throw failed("write", e);
    }
  }

  @Override
  public void finish() throws IOException {
    try {
      out.force();
      out.close();
      disk.rename(temporary, file);
      renamed = true;
      disk.forceDirectory(file.getParent());
    } catch (IOException e) {
      throw failed("finish", e);
    }
  }

  private IOException failed(String what, IOException reason) {
    return new IOException(
        "cannot "
            + what
            + " checkpoint file: file="
            + file
            + " writtenBytes="
            + writtenBytes
            + " reason="
            + reason.getMessage()
            + (renamed
                ? "; it has its name, which a power failure may still undo"
                : "; what was written is removed, earlier checkpoints stay; free space or keep"
                    + " fewer checkpoints"),
        reason);
  }

  @Override
  public boolean isOpen() {
    return out.isOpen();
  }

  @Override
  public void close() throws IOException {
    try {
      out.close();
    } finally {
      if (!renamed) {
        disk.delete(temporary);
      }
    }
  }
}
