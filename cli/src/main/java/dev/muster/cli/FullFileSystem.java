package dev.muster.cli;

import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Consumer;

/** Lets a resume wait for a file system that is full for a moment, instead of failing. */
final class FullFileSystem {
  /** Enough space for the files with which a node joins its run. */
  private static final long NEEDED_BYTES = 64 << 10;

  private static final Duration PAUSE = Duration.ofSeconds(1);
  private static final int POLLS_MAX = 30;

  private FullFileSystem() {}

  /** Returns when the folder has room or the time is over; a write then reports the full disk. */
  static void await(Path folder, Consumer<String> say) throws InterruptedException {
    for (int poll = 0; poll < POLLS_MAX && isFull(folder); poll++) {
      if (poll == 0) {
        say.accept("waiting up to %d s for free space in %s".formatted(POLLS_MAX, folder));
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
