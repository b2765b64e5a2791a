package dev.muster.state.restore;

import dev.muster.protocol.local.RestoreProblem;
import dev.muster.state.storage.CheckpointStorage;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repeats a read from storage that may be away for a moment. If several checkpoints are damaged,
 * only the read of the first waits between attempts. Any thread.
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

  /**
   * Reads a checkpoint. Its failure is tagged as an outage unless the storage answers, because
   * training would otherwise resume from a step before a sound checkpoint when the storage returns.
   */
  public <T> T read(Read<T> read, Read<CheckpointStorage> storage) throws IOException {
    try {
      return read(read);
    } catch (IOException e) {
      if (isMismatch(e)
          || e instanceof InterruptedIOException && Thread.currentThread().isInterrupted()) {
        throw e;
      } else if (answers(storage)) {
        return read(read); // the storage may have returned just now
      }
      hasGivenUp = false;
      throw new IOException(RestoreProblem.OUTAGE.tagged(String.valueOf(e.getMessage())), e);
    }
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

  /** A mount point whose file system is away is an empty folder. */
  private static boolean answers(Read<CheckpointStorage> storage) {
    try {
      return !storage.run().steps().isEmpty();
    } catch (IOException | RuntimeException e) {
      return false;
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
