package dev.muster.state.storage;

import com.sun.nio.file.ExtendedOpenOption;
import java.io.Closeable;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file's bytes without the page cache (O_DIRECT), which saves the CPU time for the cache's pages
 * and leaves the host's memory to the training. Any thread.
 *
 * <p>File systems refuse direct I/O in different ways, some only at the first transfer. Every
 * failure therefore counts as a refusal: the caller repeats the transfer through the page cache,
 * where an error of the device shows again.
 */
final class DirectChannel implements Closeable {
  /** The size and alignment of a buffer. File systems with larger blocks get no direct I/O. */
  static final long BUFFER_BYTES = 4 << 20;

  private static final Logger LOG = LoggerFactory.getLogger(DirectChannel.class);

  private final Path path;
  private final OpenOption mode;
  private final Mount mount;
  private FileChannel channel; // null before the first transfer
  private volatile boolean isRefused;

  /** Opens nothing yet, since most files are too small for direct I/O. */
  DirectChannel(Path path, OpenOption mode, Mount mount) {
    this.path = path;
    this.mode = mode;
    this.mount = mount;
  }

  /** A FUSE server gets its speed from the kernel's read-ahead, and may have a cache of its own. */
  boolean isUsable() {
    return !isRefused && !mount.isFuse() && BUFFER_BYTES % blockBytes() == 0;
  }

  /** Returns the number of which offsets, lengths and addresses must be multiples. */
  long blockBytes() {
    return mount.blockBytes();
  }

  /** Returns whether all bytes were written. */
  boolean write(MemorySegment bytes, long offset) {
    return transfer(file -> file.write(bytes.asByteBuffer(), offset)) == bytes.byteSize();
  }

  /** Returns how many bytes were read: fewer at the file's end, and none after a refusal. */
  long read(MemorySegment target, long offset) {
    return Math.max(0, transfer(file -> file.read(target.asByteBuffer(), offset)));
  }

  private interface Transfer {
    int run(FileChannel file) throws IOException;
  }

  private int transfer(Transfer transfer) {
    try {
      return isRefused ? 0 : transfer.run(open());
    } catch (IOException | UnsupportedOperationException e) {
      isRefused = true;
      LOG.debug(
          "direct I/O has failed, so the page cache is used: file={} reason={}",
          path,
          e.toString());
      return 0;
    }
  }

  private synchronized FileChannel open() throws IOException {
    if (channel == null) {
      channel = FileChannel.open(path, mode, ExtendedOpenOption.DIRECT);
    }
    return channel;
  }

  @Override
  public synchronized void close() throws IOException {
    isRefused = true;
    if (channel != null) {
      channel.close();
    }
  }
}
