package dev.muster.worker.checks;

import java.util.List;
import java.util.stream.IntStream;

/** Decides which ranks' gradients are suspect, and what a replay says about them. Pure. */
final class ReplayVerdict {
  /** A hard batch raises the gradients of all ranks; an outlier is this far above the others. */
  private static final double ABOVE_OTHERS = 8;

  /** A trainer need not be reproducible: results within this factor count as the same. */
  private static final double SAME_WITHIN = 2;

  /**
   * What one rank has measured in one computation.
   *
   * @param excess see {@link NormHistory#excess}
   * @param firstSuspect the position of the first suspect reduction, or {@link GradientMeter#NONE}
   */
  record Reading(double excess, int firstSuspect) {
    boolean resembles(Reading other) {
      return excess <= SAME_WITHIN * other.excess && other.excess <= SAME_WITHIN * excess;
    }
  }

  private ReplayVerdict() {}

  /** Returns the ranks that are not finite, or far above both their history and the others. */
  static List<Integer> suspects(List<Reading> readings) {
    double[] sorted = readings.stream().mapToDouble(Reading::excess).sorted().toArray();
    double usual = sorted.length == 1 ? 0 : sorted[(sorted.length - 1) / 2];
    double limit = Math.max(NormHistory.LIMIT, ABOVE_OTHERS * usual);
    return IntStream.range(0, readings.size())
        .filter(r -> Double.isInfinite(readings.get(r).excess) || readings.get(r).excess > limit)
        .boxed()
        .toList();
  }

  /**
   * Returns the ranks that were suspect in one of two computations and not the same in the other.
   * Only the ranks that went wrong at the earliest reduction count, because the input of a later
   * one may be computed from a wrong sum.
   */
  static List<Integer> changed(List<Reading> before, List<Reading> after) {
    var suspectBefore = suspects(before);
    var suspectAfter = suspects(after);
    int[] wrongAt = new int[before.size()];
    for (int r = 0; r < wrongAt.length; r++) {
      boolean suspect = suspectBefore.contains(r) || suspectAfter.contains(r);
      wrongAt[r] =
          suspect && !before.get(r).resembles(after.get(r))
              ? Math.min(before.get(r).firstSuspect, after.get(r).firstSuspect)
              : GradientMeter.NONE;
    }
    int earliest = IntStream.of(wrongAt).min().orElseThrow();
    return IntStream.range(0, wrongAt.length)
        .filter(r -> wrongAt[r] == earliest && earliest != GradientMeter.NONE)
        .boxed()
        .toList();
  }
}
