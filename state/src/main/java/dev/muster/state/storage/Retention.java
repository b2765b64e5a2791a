package dev.muster.state.storage;

import java.util.ArrayList;
import java.util.List;

/**
 * Which checkpoints stay. Muster deletes a checkpoint by this rule and by no other.
 *
 * @param keepLast the newest so many, and as many of those before a change; at least 1. Few: damage
 *     to them costs much work; many: space
 * @param keepEvery also those whose step is a multiple of it; 0 for none
 */
public record Retention(int keepLast, long keepEvery) {
  /** In the place of the newest valid step: no checkpoint is valid. */
  public static final long NONE_VALID = -1;

  /** The reason for a checkpoint that the user has marked. */
  public static final String MARKED = "marked to keep";

  /** What happens to one checkpoint, and why. */
  public record Decision(long step, boolean keep, String reason) {}

  public Retention {
    if (keepLast < 1 || keepEvery < 0) {
      throw new IllegalArgumentException(
          "not a retention: expected keepLast>=1 keepEvery>=0 keepLast="
              + keepLast
              + " keepEvery="
              + keepEvery);
    }
  }

  /**
   * The whole rule; pure. A checkpoint goes only if a newer one of its history is valid. The
   * damaged ones after the newest valid one stay too, because they may be readable later.
   *
   * @param history the steps of one {@link History}, sorted; unfinished ones get no decision
   * @param missingBytes that the storage lacks, for which the oldest of the last ones go too
   */
  public List<Decision> decide(List<Catalog.Entry> history, long newestValid, long missingBytes) {
    var checkpoints = history.stream().filter(Catalog.Entry::complete).toList();
    long left = checkpoints.stream().filter(entry -> entry.step() <= newestValid).count();
    long changes = checkpoints.stream().filter(entry -> entry.mark() == Mark.BEFORE_CHANGE).count();
    long missing = missingBytes;
    var decisions = new ArrayList<Decision>();
    for (var entry : checkpoints) {
      boolean isOfLast = left-- <= keepLast;
      boolean isOfLastChanges = entry.mark() == Mark.BEFORE_CHANGE && changes-- <= keepLast;
      var decision = decide(entry, newestValid, isOfLast, isOfLastChanges, missing > 0);
      missing -= decision.keep() ? 0 : entry.sizeBytes();
      decisions.add(decision);
    }
    return decisions;
  }

  private Decision decide(
      Catalog.Entry entry,
      long newestValid,
      boolean isOfLast,
      boolean isOfLastChanges,
      boolean lacksRoom) {
    long step = entry.step();
    if (entry.mark() == Mark.USER) {
      return new Decision(step, true, MARKED);
    }
    if (step >= newestValid) {
      return new Decision(step, true, step == newestValid ? "the newest" : "no newer one is valid");
    }
    if (keepEvery > 0 && step % keepEvery == 0) {
      return new Decision(step, true, "multiple: keepEvery=" + keepEvery);
    }
    if (!isOfLast && !isOfLastChanges) {
      return new Decision(step, false, "older: keepLast=" + keepLast + " keepEvery=" + keepEvery);
    }
    if (lacksRoom) {
      return new Decision(step, false, "the storage is short of room");
    }
    return new Decision(
        step,
        true,
        isOfLastChanges ? "the last before a change" : "one of the last: keepLast=" + keepLast);
  }
}
