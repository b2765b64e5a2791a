package dev.muster.cli.check;

import java.util.List;

/**
 * A point of a rehearsal at which all ranks wait after a step, to be killed or to continue.
 *
 * @param ranks in the order of their numbers
 */
record Cut(long generation, long step, List<Cut.Rank> ranks) {
  /**
   * The file of one rank.
   *
   * @param saved the step of the process's newest snapshot; 0 without one
   * @param steps the steps since the process's start, or since the previous cut
   */
  record Rank(
      long generation,
      long step,
      int rank,
      int worldSize,
      long pid,
      long saved,
      List<RehearsedStep> steps) {}

  long saved() {
    return ranks.stream().mapToLong(Rank::saved).max().orElse(0);
  }

  long firstStep() {
    return ranks.getFirst().steps().getFirst().step();
  }
}
