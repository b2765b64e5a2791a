package dev.muster.raft;

import dev.muster.protocol.run.FileLocks;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Path;
import org.h2.store.fs.FileBaseDefault;
import org.h2.store.fs.FilePath;
import org.h2.store.fs.FilePathWrapper;

/**
 * Makes H2 take its lock from {@link FileLocks}, because its store opens no file that it cannot
 * lock. H2 creates instances by reflection.
 */
public final class LockablePath extends FilePathWrapper {
  private static final String SCHEME = "lockable";

  static {
    FilePath.register(new LockablePath());
  }

  /** Returns the name under which H2 opens a file this way. */
  public static String of(String path) {
    return SCHEME + ":" + path;
  }

  @Override
  public String getScheme() {
    return SCHEME;
  }

  @Override
  public FileChannel open(String mode) throws IOException {
    return new LockableChannel(getBase().open(mode), Path.of(getBase().toString()));
  }

  private static final class LockableChannel extends FileBaseDefault {
    private final FileChannel channel;
    private final Path file;
    private FileLock lock;

    LockableChannel(FileChannel channel, Path file) {
      this.channel = channel;
      this.file = file;
    }

    @Override
    public FileLock tryLock(long position, long size, boolean shared) throws IOException {
      lock = FileLocks.tryLock(channel, file, shared);
      return lock;
    }

    @Override
    public int read(ByteBuffer target, long position) throws IOException {
      return channel.read(target, position);
    }

    @Override
    public int write(ByteBuffer source, long position) throws IOException {
      return channel.write(source, position);
    }

    @Override
    public long size() throws IOException {
      return channel.size();
    }

    @Override
    public void force(boolean metadata) throws IOException {
      channel.force(metadata);
    }

    @Override
    protected void implTruncate(long size) throws IOException {
      channel.truncate(size);
    }

    @Override
    protected void implCloseChannel() throws IOException {
      try (channel) {
        if (lock != null && lock.isValid()) {
          lock.release();
        }
      }
    }
  }
}
