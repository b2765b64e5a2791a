package dev.muster.worker.checkpoint.storage;

import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Room for a checkpoint: a storage that is full gives up what unfinished checkpoints left, then its
 * oldest checkpoints, one after the other, and never the newest valid one: until the new one is
 * whole there is nothing else. One writer, one use.
 *
 * <p>A disk is not filled to its last byte: the journal of the run may lie there, without which no
 * master lives.
 */
public final class SpaceReclaimer {
  private static final Logger LOG = LoggerFactory.getLogger(SpaceReclaimer.class);
  private static final long SPARED_BYTES = 8L << 20;

  /** What the systems call no space, no inode (both ENOSPC) and a used-up quota (EDQUOT). */
  private static final List<String> FULL = List.of("no space left", "quota");

  /** Writes something; called again once there is more room. */
  public interface Write<T> {
    /** From the beginning. */
    T run() throws IOException;
  }

  private final CheckpointStorage storage;
  private final long step;
  private final long keepEvery;

  /**
   * For one step.
   *
   * @param step that is being written
   * @param keepEvery checkpoints whose step is a multiple of it stay; 0: none
   */
  public SpaceReclaimer(CheckpointStorage storage, long step, long keepEvery) {
    this.storage = storage;
    this.step = step;
    this.keepEvery = keepEvery;
  }

  /**
   * Makes room for {@code bytes} and writes; makes more as long as the storage says that it is
   * full.
   *
   * @throws IOException that of the write, or there is no room for it
   */
  public <T> T write(long bytes, Write<T> write) throws IOException {
    boolean more = true;
    while (more && storage.usableBytes() < bytes + SPARED_BYTES) {
      more = free();
    }
    if (storage.usableBytes() < bytes) {
      throw new IOException(
          "no space for a checkpoint: step="
              + step
              + " neededBytes="
              + bytes
              + " usableBytes="
              + storage.usableBytes()
              + "; only the newest checkpoint is left, which stays until another is whole: make"
              + " room there");
    }
    return write(write);
  }

  /** Writes something small: makes room only when the storage says that it is full. */
  public <T> T write(Write<T> write) throws IOException {
    while (true) {
      try {
        return write.run();
      } catch (IOException e) {
        if (!full(e) || !free()) {
          throw e;
        }
      }
    }
  }

  static boolean full(Throwable error) {
    return Stream.iterate(error, e -> e != null, Throwable::getCause)
        .map(e -> String.valueOf(e.getMessage()).toLowerCase(Locale.ROOT))
        .anyMatch(message -> FULL.stream().anyMatch(message::contains));
  }

  /** Removes one step; false when none may go. */
  private boolean free() throws IOException {
    var catalog = new Catalog(storage);
    var newest = catalog.newestValid(Long.MAX_VALUE, Verification.Depth.SIZES).step();
    var next = next(catalog.list(), newest.orElse(-1), step, keepEvery);
    if (next.isPresent()) {
      LOG.warn(
          "the storage of checkpoints is full, one is removed: step={} complete={} for step={}",
          next.get().step(),
          next.get().complete(),
          step);
      storage.delete(next.get().step());
    }
    return next.isPresent();
  }

  /**
   * What goes next; pure.
   *
   * @param newestValid -1: none, and then no complete one goes: it may be readable later
   */
  static Optional<Catalog.Entry> next(
      List<Catalog.Entry> entries, long newestValid, long step, long keepEvery) {
    var others = entries.stream().filter(entry -> entry.step() != step).toList();
    return others.stream()
        .filter(entry -> !entry.complete())
        .findFirst()
        .or(() ->
            others.stream()
                .filter(entry -> newestValid >= 0 && entry.step() < newestValid)
                .filter(entry -> keepEvery == 0 || entry.step() % keepEvery != 0)
                .findFirst());
  }
}
