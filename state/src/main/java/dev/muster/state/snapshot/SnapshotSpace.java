package dev.muster.state.snapshot;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * How many bytes a directory really takes. A memory file system promises more than there is: its
 * pages are memory, so what the host has available and what the control group still allows count,
 * too. Beyond the first is an error; beyond the last, the kernel kills the process.
 */
final class SnapshotSpace {
  /** That are taken before the space is measured again, since others take theirs concurrently. */
  static final long PIECE_BYTES = 32 << 20;

  private SnapshotSpace() {}

  static long usableBytes(Path directory) {
    return usableBytes(directory, HostMemory.HERE);
  }

  static long usableBytes(Path directory, HostMemory memory) {
    try {
      var store = Files.getFileStore(directory);
      long usable = store.getUsableSpace();
      return store.type().equals("tmpfs") ? Math.min(usable, withoutReserve(memory)) : usable;
    } catch (IOException e) {
      throw new UncheckedIOException("cannot measure the space of directory=" + directory, e);
    }
  }

  /** A small state still fits where less than the reserve is left. */
  private static long withoutReserve(HostMemory memory) {
    long available = memory.availableBytes();
    return Math.max(available - HostMemory.RESERVE_BYTES, available / 4);
  }

  static void require(Path file, long neededBytes) {
    if (usableBytes(file.toAbsolutePath().getParent()) < neededBytes) {
      throw full(file, neededBytes);
    }
  }

  static IllegalStateException full(Path file, long neededBytes) {
    return new IllegalStateException(
        "no space for a snapshot: file="
            + file
            + " neededBytes="
            + neededBytes
            + " usableBytes="
            + usableBytes(file.toAbsolutePath().getParent())
            + "; enlarge that file system (containers: --shm-size and the memory limit) or use"
            + " fewer ranks per host");
  }
}
