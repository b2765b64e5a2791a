package dev.muster.cli;

import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Consumer;

/** Lets a resume wait for a file system that is full for a moment, instead of failing. */
final class FullFileSystem {
  /** Enough for the files with which a node joins its run. */
  private static final long NEEDED_BYTES = 64 << 10;

  private static final Duration PAUSE = Duration.ofSeconds(1);
  private static final int LOOKS = 30;

  private FullFileSystem() {}

  /** Returns when the folder has room or the time is over; the write that fails then says why. */
  static void await(Path folder, Consumer<String> say) throws InterruptedException {
    for (int look = 0; look < LOOKS && isFull(folder); look++) {
      if (look == 0) {
        say.accept("waiting up to %d s for free space in %s".formatted(LOOKS, folder));
      }
      Thread.sleep(PAUSE);
    }
  }

  /** A missing folder has no size, and some file systems report none. */
  private static boolean isFull(Path folder) {
    var file = folder.toFile();
    return file.getTotalSpace() > 0 && file.getUsableSpace() < NEEDED_BYTES;
  }
}
