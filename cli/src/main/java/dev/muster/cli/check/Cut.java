package dev.muster.cli.check;

import java.util.List;

/**
 * All ranks of a rehearsal wait after this step, to be killed or to train on.
 *
 * @param ranks in the order of their numbers
 */
record Cut(long generation, long step, List<Cut.Rank> ranks) {
  /**
   * The file of one rank.
   *
   * @param saved the step of the process's newest snapshot; 0 without one
   * @param steps since the process has started, or since the cut before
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
