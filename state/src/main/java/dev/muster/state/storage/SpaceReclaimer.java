package dev.muster.state.storage;

import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Makes room for a checkpoint on a full storage. It deletes unfinished checkpoints, then the
 * checkpoints that the {@link Retention} can spare, one at a time. One writer, one use.
 *
 * <p>A disk is not filled to its last byte: the run's journal may be stored there, and no master
 * runs without its journal.
 */
public final class SpaceReclaimer {
  private static final long SPARED_BYTES = 8L << 20;

  /**
   * The words in the error messages for no space, no inode (both ENOSPC) and a used-up quota
   * (EDQUOT).
   */
  private static final List<String> FULL = List.of("no space left", "quota");

  /** A write, which is called again once there is more room. */
  public interface Write<T> {
    /** Writes from the beginning. */
    T run() throws IOException;
  }

  private final CheckpointStorage storage;
  private final long step;
  private final long generation;
  private final Retention retention;
  private final History history;
  private final Set<Long> removed = new HashSet<>(); // foreign files may keep their folders

  /**
   * Creates a reclaimer for one step.
   *
   * @param step the step that is being written
   * @param generation the generation that has saved that step
   * @param history of that step
   */
  public SpaceReclaimer(
      CheckpointStorage storage, long step, long generation, Retention retention, History history) {
    this.storage = storage;
    this.step = step;
    this.generation = generation;
    this.retention = retention;
    this.history = history;
  }

  /**
   * Makes room for {@code bytes} and writes; makes more room as long as the storage says that it is
   * full.
   *
   * @throws IOException the write has failed, or there is no room for it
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
              + " room there"
              + (new Catalog(storage).listSetAside().isEmpty()
                  ? ""
                  : ", as with muster checkpoints prune, which deletes those that were set aside"));
    }
    return write(write);
  }

  /** Writes a small file: makes room only when the storage says that it is full. */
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

  /** Deletes one unfinished or dispensable checkpoint; false if none may be deleted. */
  private boolean free() throws IOException {
    var catalog = new Catalog(storage);
    for (var entry : catalog.list()) {
      if (!entry.complete() && isLeftover(entry.step()) && removed.add(entry.step())) {
        catalog.removeUnfinished(entry.step());
        return true;
      }
    }
    return !catalog.prune(retention, history, 1).isEmpty();
  }

  /** Another node may be writing a later step, unless only earlier generations have files there. */
  private boolean isLeftover(long unfinished) throws IOException {
    if (unfinished <= step) {
      return unfinished < step;
    }
    var newest =
        storage.files(unfinished).stream()
            .flatMapToLong(file -> StorageNames.generationOf(file.file()).stream())
            .max();
    return newest.isPresent() && newest.getAsLong() < generation;
  }
}
