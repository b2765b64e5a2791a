package dev.muster.state.restore;

import dev.muster.protocol.local.RestoreProblem;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repeats a read from storage that may be away for a moment, before an older checkpoint is tried.
 *
 * <p>Only the first failing read waits. If the reads of older checkpoints waited too, the storage
 * could return during one of them, and training would resume behind a sound checkpoint. Any thread.
 */
public final class StorageRetries {
  private static final Logger LOG = LoggerFactory.getLogger(StorageRetries.class);
  private static final List<Duration> PAUSES =
      List.of(Duration.ofSeconds(1), Duration.ofSeconds(5));

  /** A read that may be repeated. */
  public interface Read<T> {
    /** Reads once. */
    T run() throws IOException;
  }

  private final List<Duration> pauses;
  private volatile boolean hasGivenUp; // since the last read that succeeded

  /** Waits for six seconds in all. */
  public StorageRetries() {
    this(PAUSES);
  }

  StorageRetries(List<Duration> pauses) {
    this.pauses = pauses;
  }

  /** Returns the result of the first attempt that succeeds, or throws the error of the last. */
  public <T> T read(Read<T> read) throws IOException {
    var left = (hasGivenUp ? List.<Duration>of() : pauses).iterator();
    while (true) {
      try {
        T result = read.run();
        hasGivenUp = false;
        return result;
      } catch (IOException e) {
        if (isMismatch(e)) {
          throw e;
        } else if (!left.hasNext()) {
          hasGivenUp = true;
          throw e;
        }
        LOG.warn("a read from storage is repeated: reason={}", e.getMessage());
        pause(left.next());
      }
    }
  }

  private static boolean isMismatch(IOException error) {
    return error instanceof UnusableStateException unusable
            && unusable.reason() != UnusableStateException.Reason.UNREADABLE
        || RestoreProblem.MISMATCH.isIn(String.valueOf(error.getMessage()));
  }

  private static void pause(Duration pause) throws InterruptedIOException {
    try {
      Thread.sleep(pause);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted before a read from storage was repeated");
    }
  }
}
