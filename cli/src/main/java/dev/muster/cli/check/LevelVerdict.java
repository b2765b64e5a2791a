package dev.muster.cli.check;

import dev.muster.cli.console.Figures;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Judges a kill at one recovery level by the steps that this node's ranks have logged. Pure. */
final class LevelVerdict {
  private static final int KILLED_RANK = 1; // as in kills.py

  /** One line of {@code kills.py}. */
  record Step(long number, long epochMillis, long pid) {
    static Step of(String line) {
      var words = line.split(" ");
      return new Step(Long.parseLong(words[0]), Long.parseLong(words[1]), Long.parseLong(words[2]));
    }
  }

  private LevelVerdict() {}

  /**
   * Returns the finding for a run that has ended with the right weights.
   *
   * @param keepsProcesses whether the level promises that the survivors keep their processes
   * @param steps by rank
   */
  static Finding of(String subject, boolean keepsProcesses, Map<Integer, List<Step>> steps) {
    long pauseMillis = 0;
    long redone = 0;
    for (var rank : steps.keySet().stream().sorted().toList()) {
      var rankSteps = steps.get(rank);
      long processes = rankSteps.stream().map(Step::pid).distinct().count();
      if (keepsProcesses && rank != KILLED_RANK && processes > 1) {
        return Finding.fail(
            subject,
            ("rank %d lost its process too, so aborting and rebuilding the group does not work"
                    + " here; run without --elastic")
                .formatted(rank));
      }
      if (processes != (keepsProcesses && rank != KILLED_RANK ? 1 : 2)) {
        return Finding.fail(
            subject, "one kill gave rank %d %d processes".formatted(rank, processes));
      }
      if (rankSteps.stream().filter(step -> step.number() == 0).count() > 1) {
        return Finding.fail(subject, "training began again at step 0, so no saved state loaded");
      }
      redone =
          Math.max(
              redone, rankSteps.size() - rankSteps.stream().map(Step::number).distinct().count());
      pauseMillis = Math.max(pauseMillis, longestPauseMillis(rankSteps));
    }
    return Finding.ok(
        subject,
        Figures.format(
            "%.1f s without a step, %s redone%s; the weights are those of an undisturbed training",
            pauseMillis / 1e3,
            Figures.count(redone, "step", "steps"),
            keepsProcesses ? ", and the survivors rebuilt their group" : ""));
  }

  private static long longestPauseMillis(List<Step> steps) {
    return IntStream.range(1, steps.size())
        .mapToLong(at -> steps.get(at).epochMillis() - steps.get(at - 1).epochMillis())
        .max()
        .orElse(0);
  }
}
