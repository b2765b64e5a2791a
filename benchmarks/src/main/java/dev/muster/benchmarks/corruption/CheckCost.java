package dev.muster.benchmarks.corruption;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.protocol.Median;
import java.io.IOException;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * The steps of one run of {@code cost.py}.
 *
 * @param medianSeconds median step time
 * @param meanSeconds mean step time, snapshots included
 * @param checkSeconds the mean time of a step within the checks
 */
public record CheckCost(double medianSeconds, double meanSeconds, double checkSeconds) {
  /** The checks compare steps 1, 2 and 4 in full, once in a run, to learn what is replicated. */
  private static final int WARM_UP_STEPS = 4;

  private static final List<String> OFF =
      List.of("--spares=0", "-Dmuster.checks.replicas=0", "-Dmuster.checks.gradients=false");

  /** Times a run with the default checks and one without; returns whether both succeeded. */
  public static boolean compare(ScriptRuns runs, int steps, int layers, Consumer<String> say)
      throws IOException, InterruptedException {
    for (var flags : List.of(List.of("--spares=0"), OFF)) {
      var label = flags == OFF ? "checks off" : "defaults";
      var folder = runs.folder("cost");
      var total = "" + (WARM_UP_STEPS + steps);
      var outcome =
          runs.run(folder, Setup.CPU_2, flags, "cost.py", "" + folder, total, "" + layers);
      if (!outcome.succeeded()) {
        say.accept(label + ": THE RUN FAILED");
        return false;
      }
      say.accept(label + ": " + of(outcome.log()));
    }
    return true;
  }

  /**
   * Reads the script's log. A rank that enters a check's collective early waits there instead of in
   * the next all-reduce, so the least time of any rank counts.
   */
  static CheckCost of(List<String> log) {
    var steps = new TreeMap<Integer, Double>();
    var checks = new TreeMap<Integer, Double>();
    for (var line : log) {
      var words = line.split(" ");
      int step = Integer.parseInt(words[0]);
      if (step > WARM_UP_STEPS) {
        steps.merge(step, Double.parseDouble(words[1]), (one, other) -> (one + other) / 2);
        checks.merge(step, Double.parseDouble(words[2]), Math::min);
      }
    }
    return new CheckCost(Median.of(steps.values()), mean(steps), mean(checks));
  }

  private static double mean(TreeMap<Integer, Double> seconds) {
    return seconds.values().stream().mapToDouble(Double::doubleValue).average().orElseThrow();
  }

  @Override
  public String toString() {
    return format(
        "median step %.0f ms, mean %.0f ms; within the checks %.1f ms, %.2f %% of the mean",
        1e3 * medianSeconds,
        1e3 * meanSeconds,
        1e3 * checkSeconds,
        100 * checkSeconds / meanSeconds);
  }
}
