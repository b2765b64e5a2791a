package dev.muster.benchmarks.frameworks;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;

/**
 * A kill that follows a step.
 *
 * @param fraction how much of the next step passes before the kill, for {@link Moment#STEP}
 */
public record Kill(int step, int rank, Moment moment, double fraction) {
  static final int RANKS = 2;

  /** Steps between evaluations and between saves, as in probe.py. */
  static final int EVERY = 10;

  /** Undisturbed steps, which are timed, before the first kill. */
  static final int CALM_STEPS = 60;

  /** Lets the spare get ready before steps are timed. */
  static final Kill PAUSE = new Kill(2, 0, Moment.NEVER, 0);

  /** Where a rank dies. */
  public enum Moment {
    STEP,
    EVALUATION,
    SAVE,
    NEVER,
    /** As the next step begins. */
    FORWARD,
    /** While Muster copies the next snapshot into its buffer. */
    SNAPSHOT,
    /** With its host. */
    HOST
  }

  /** Returns the number of steps that a run needs for so many kills. */
  public static int stepsFor(int kills) {
    return CALM_STEPS + EVERY * (kills + 1);
  }

  /**
   * Plans one kill in each interval between saves. Only rank 0 writes a checkpoint's large files.
   *
   * @param anywhere whether each fourth falls into an evaluation, and each fourth into a save
   */
  public static List<Kill> random(int count, boolean anywhere, Random random) {
    var kills = new ArrayList<Kill>();
    for (int i = 0; i < count; i++) {
      int saved = CALM_STEPS + EVERY * i;
      int rank = random.nextInt(RANKS);
      int last = saved + EVERY - 1; // Lightning saves before it tells the module of a step's end
      if (anywhere && i % 4 == 1) {
        kills.add(new Kill(last, rank, Moment.EVALUATION, 0));
      } else if (anywhere && i % 4 == 3) {
        kills.add(new Kill(last, 0, Moment.SAVE, 0));
      } else {
        kills.add(new Kill(saved + random.nextInt(3, 9), rank, Moment.STEP, random.nextDouble()));
      }
    }
    return kills;
  }

  String line() {
    return step + " " + rank + " " + moment.name().toLowerCase(Locale.ROOT) + " " + fraction;
  }
}
