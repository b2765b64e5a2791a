package dev.muster.protocol.run;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Set;
import java.util.UUID;
import org.slf4j.LoggerFactory;

/**
 * Locks files of a run folder. Where the file system has no locks, as Lustre with {@code noflock},
 * one byte of an empty file in {@code /dev/shm} is locked instead. That lock also ends with its
 * process, but excludes only the processes of this host. Any thread.
 */
public final class FileLocks {
  /** Never closed, because that would release all of this process's locks on it. */
  private static FileChannel onHost;

  private FileLocks() {}

  /**
   * Locks the open file. Closing the channel may not release the lock, so the caller must.
   *
   * @return null if this or another process holds the lock
   */
  public static FileLock tryLock(FileChannel channel, Path file, boolean shared)
      throws IOException {
    try {
      try {
        return channel.tryLock(0, Long.MAX_VALUE, shared);
      } catch (IOException unsupported) {
        var name = file.toRealPath().toString().getBytes(StandardCharsets.UTF_8);
        long position = UUID.nameUUIDFromBytes(name).getMostSignificantBits() >>> 2;
        return onHost(file, unsupported).tryLock(position, 1, shared);
      }
    } catch (OverlappingFileLockException heldByThisProcess) {
      return null;
    }
  }

  private static synchronized FileChannel onHost(Path file, IOException cause) throws IOException {
    if (onHost == null) {
      onHost =
          FileChannel.open(
              Path.of(
                  "/dev/shm/.muster-locks-"
                      + Files.getAttribute(Path.of("/proc/self"), "unix:uid")),
              Set.of(
                  StandardOpenOption.CREATE,
                  StandardOpenOption.READ,
                  StandardOpenOption.WRITE,
                  LinkOption.NOFOLLOW_LINKS),
              PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
      LoggerFactory.getLogger(FileLocks.class)
          .warn(
              "the file system has no locks, so Muster locks on this host only: file={} cause={};"
                  + " another host cannot tell a suspended run from a stopped one",
              file,
              cause.getMessage());
    }
    return onHost;
  }
}
