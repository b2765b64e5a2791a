package dev.muster.worker.checkpoint.storage;

import java.util.ArrayList;
import java.util.List;

/**
 * Which checkpoints are deleted so that a script has room for its own saves; pure. Muster does not
 * know where a script saves, so it assumes the file system of the checkpoints.
 *
 * @param bytes that are to stay free
 * @param keepEvery checkpoints whose step is a multiple of it stay; 0: none
 */
public record Reserve(long bytes, Newest newest, long keepEvery) {
  /** In the place of a step: no checkpoint is being written. */
  public static final long NO_STEP = -1;

  /** What may happen to the newest valid checkpoint. */
  public enum Newest {
    /** It stays until its successor is complete. */
    KEPT,
    /** It is deleted for a successor that fits. */
    REPLACED,
    /** It is also deleted without a successor, and none is written into the reserve. */
    OPTIONAL
  }

  /**
   * What is done.
   *
   * @param deleted steps, oldest first
   * @param writes whether the new checkpoint is written
   */
  public record Decision(List<Long> deleted, boolean writes) {}

  /**
   * Decides before a write, or between two.
   *
   * @param entries sorted by step
   * @param newestValid {@link #NO_STEP}: none
   * @param step that is being written, or {@link #NO_STEP}
   * @param freeBytes that would be left after that write; negative if it does not fit
   */
  public Decision decide(List<Catalog.Entry> entries, long newestValid, long step, long freeBytes) {
    var deleted = new ArrayList<Long>();
    long free = freeBytes;
    for (var entry : entries) {
      if (free < bytes && mayGo(entry, newestValid, step, free)) {
        deleted.add(entry.step());
        free += entry.sizeBytes();
      }
    }
    boolean declined = step != NO_STEP && newest == Newest.OPTIONAL && free < bytes;
    return declined ? new Decision(List.of(), false) : new Decision(deleted, step != NO_STEP);
  }

  private boolean mayGo(Catalog.Entry entry, long newestValid, long step, long freeBytes) {
    if (entry.step() == step) {
      return false;
    }
    if (!entry.complete()) { // a later one may be on its way from another node
      return entry.step() < Math.max(newestValid, step);
    }
    if (entry.step() > newestValid || keepEvery > 0 && entry.step() % keepEvery == 0) {
      return false;
    }
    boolean makesWay = step != NO_STEP && freeBytes + entry.sizeBytes() >= 0;
    return entry.step() < newestValid
        || newest == Newest.OPTIONAL
        || newest == Newest.REPLACED && makesWay;
  }
}
