package dev.muster.master.job.resume;

import java.util.Arrays;
import java.util.Collection;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Whether a saved state belongs to the training that is about to begin. A script with several
 * trainings, such as folds, may skip those that it has finished, and a script with one may have
 * been edited.
 */
enum Kinship {
  SAME,
  /** The state is that of another training, so this one begins by itself. */
  ANOTHER,
  /** The script was edited. */
  CHANGED,
  UNCLEAR;

  /** What a rank has found. It sends the names in lower case. */
  enum Sign {
    OTHER_SCRIPT,
    /** The class or the length of the training. */
    OTHER_NAME,
    OTHER_FOLDER,
    /** The variables of the loops around the training's call. */
    OTHER_TURN,
    /** The same code starts the training in another line. */
    OTHER_CALL,
    OTHER_ARGUMENTS,
    /** The state's training has ended. */
    HAS_ENDED,
    /** The run has had more than one training. */
    HAS_SEVERAL,
    /** The script has left out the training that recovered in place. */
    SKIPS_FIRST;

    static Set<Sign> named(Collection<String> names) {
      var signs = EnumSet.noneOf(Sign.class);
      Arrays.stream(values())
          .filter(sign -> names.contains(sign.name().toLowerCase(Locale.ROOT)))
          .forEach(signs::add);
      return signs;
    }
  }

  /**
   * A training that has not ended cannot have been skipped. A script that finds its own checkpoint
   * may resume in another line.
   */
  static Kinship of(Set<Sign> seen, boolean hasOwnCheckpoint) {
    boolean hasEnded = seen.contains(Sign.HAS_ENDED);
    boolean otherFolder = seen.contains(Sign.OTHER_FOLDER);
    boolean hasMoved = seen.contains(Sign.OTHER_CALL) && !hasOwnCheckpoint;
    boolean isNext =
        seen.contains(Sign.OTHER_TURN) || otherFolder && seen.contains(Sign.OTHER_ARGUMENTS);
    boolean differs =
        hasMoved
            || Stream.of(Sign.OTHER_NAME, Sign.OTHER_FOLDER, Sign.OTHER_TURN, Sign.OTHER_ARGUMENTS)
                .anyMatch(seen::contains);
    if (seen.contains(Sign.OTHER_SCRIPT)
        || seen.contains(Sign.SKIPS_FIRST)
        || hasEnded && isNext
        || seen.contains(Sign.HAS_SEVERAL) && differs) {
      return ANOTHER;
    }
    if (seen.contains(Sign.OTHER_NAME)) {
      return CHANGED;
    }
    return hasEnded && (otherFolder || hasMoved) ? UNCLEAR : SAME;
  }
}
