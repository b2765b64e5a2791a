package dev.muster.master.job.resume;

import java.util.Set;
import java.util.stream.Stream;

/**
 * Whether a saved state belongs to the training that is about to begin. A script with several
 * trainings, such as folds, may skip the trainings that it has finished, and a script with one
 * training may have been edited.
 */
enum Kinship {
  SAME,
  /** The state belongs to another training, so the new training begins without it. */
  ANOTHER,
  /** The state's training has not finished, and the rank runs another script. */
  CHANGED,
  /**
   * The training's class or length differs, because of an edit or because it is another training.
   */
  RENAMED,
  /** The state's training has ended, and the signs leave the question open, so the run stops. */
  UNCLEAR,
  /** The training gets the state, and the user a warning. */
  LIKELY_SAME;

  /**
   * A training that has not ended cannot have been skipped. A script that finds its own checkpoint
   * may resume in another line.
   */
  static Kinship of(Set<Sign> seen, boolean hasOwnCheckpoint) {
    if (seen.contains(Sign.IN_PLACE)) {
      return inPlace(seen);
    }
    boolean hasEnded = seen.contains(Sign.HAS_ENDED);
    boolean otherFolder = seen.contains(Sign.OTHER_FOLDER);
    boolean hasMoved = seen.contains(Sign.OTHER_CALL) && !hasOwnCheckpoint;
    boolean isNext =
        Stream.of(Sign.OTHER_SCRIPT, Sign.SAME_GENERATION, Sign.OTHER_TURN).anyMatch(seen::contains)
            || otherFolder && seen.contains(Sign.OTHER_ARGUMENTS);
    boolean differs =
        hasMoved
            || Stream.of(
                    Sign.OTHER_SCRIPT, Sign.OTHER_FOLDER, Sign.OTHER_TURN, Sign.OTHER_ARGUMENTS)
                .anyMatch(seen::contains)
            || seen.contains(Sign.OTHER_NAME) && !seen.contains(Sign.EDITED);
    if (seen.contains(Sign.SKIPS_FIRST)
        || hasEnded && isNext
        || seen.contains(Sign.HAS_SEVERAL) && differs) {
      return ANOTHER;
    }
    if (seen.contains(Sign.OTHER_SCRIPT)) {
      return CHANGED;
    }
    if (seen.contains(Sign.OTHER_NAME) && (hasEnded || seen.contains(Sign.HAS_SEVERAL))) {
      return seen.contains(Sign.ACCEPTS_CHANGES) ? SAME : RENAMED;
    }
    return hasEnded && (otherFolder || hasMoved) ? UNCLEAR : SAME;
  }

  /**
   * Another folder alone proves nothing: the user may have changed it, or its name may be random.
   */
  private static Kinship inPlace(Set<Sign> seen) {
    boolean hasSeveral = seen.contains(Sign.HAS_SEVERAL);
    if (seen.contains(Sign.OTHER_TURN) && (hasSeveral || seen.contains(Sign.HAS_ENDED))) {
      return ANOTHER;
    }
    if (hasSeveral && seen.contains(Sign.OTHER_INPUTS)) {
      return seen.contains(Sign.OTHER_LIBRARIES) ? LIKELY_SAME : ANOTHER;
    }
    boolean mayBeNext = seen.contains(Sign.HAS_ENDED) && seen.contains(Sign.OTHER_INPUTS);
    if (seen.contains(Sign.OTHER_FOLDER)) {
      return hasSeveral || mayBeNext ? ANOTHER : LIKELY_SAME;
    }
    return mayBeNext ? LIKELY_SAME : SAME;
  }
}
