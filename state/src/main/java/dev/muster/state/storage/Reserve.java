package dev.muster.state.storage;

import java.util.List;

/**
 * How a script gets room for its own saves; pure. Muster does not know where a script saves, so it
 * assumes the file system of the checkpoints. The newest checkpoint never makes room.
 *
 * @param bytes the bytes that are to stay free
 * @param skips whether a checkpoint is skipped rather than written into the reserve
 */
public record Reserve(long bytes, boolean skips, Retention retention) {
  /** In the place of a step: no checkpoint is being written. */
  public static final long NO_STEP = -1;

  /**
   * The actions that make room.
   *
   * @param unfinished the steps without a checkpoint that are removed
   * @param missingBytes the bytes that the {@link Retention} is asked for after that
   * @param writes whether the new checkpoint is written
   */
  public record Decision(List<Long> unfinished, long missingBytes, boolean writes) {}

  /**
   * Decides before a write, or between two writes.
   *
   * @param history the steps of one {@link History}, sorted
   * @param newestValid {@link Retention#NONE_VALID}: none
   * @param step the step that is being written, or {@link #NO_STEP}
   * @param freeBytes the bytes that would be left after that write; negative if the write does not
   *     fit
   */
  public Decision decide(List<Catalog.Entry> history, long newestValid, long step, long freeBytes) {
    // A later unfinished step may be one that another node is writing.
    var unfinished =
        history.stream()
            .filter(entry -> freeBytes < bytes && !entry.complete() && entry.step() != step)
            .map(Catalog.Entry::step)
            .filter(each -> each < Math.max(newestValid, step))
            .toList();
    long missing = Math.max(0, bytes - freeBytes - sizeOf(history, unfinished));
    var deleted =
        retention.decide(history, newestValid, missing).stream()
            .filter(decision -> !decision.keep())
            .map(Retention.Decision::step)
            .toList();
    boolean skipped = step != NO_STEP && skips && sizeOf(history, deleted) < missing;
    return skipped
        ? new Decision(List.of(), 0, false)
        : new Decision(unfinished, missing, step != NO_STEP);
  }

  private static long sizeOf(List<Catalog.Entry> history, List<Long> steps) {
    return history.stream()
        .filter(entry -> steps.contains(entry.step()))
        .mapToLong(Catalog.Entry::sizeBytes)
        .sum();
  }
}
