package dev.muster.benchmarks.corruption;

import java.io.IOException;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;

/** How late a flipped bit is found in a state that is too large to compare in each exchange. */
public final class PacedFaults {
  private PacedFaults() {}

  /** Makes a run of {@code paced.py} for each fault; returns whether all were found. */
  public static boolean run(
      ScriptRuns runs, int faults, int width, Random random, Consumer<String> say)
      throws IOException, InterruptedException {
    boolean good = true;
    for (int fault = 1; fault <= faults; fault++) {
      var folder = runs.folder("paced");
      String[] words = {"paced.py", "" + folder, "" + width, "" + random.nextInt(1 << 20)};
      var outcome = runs.run(folder, Setup.CPU_2, List.of("--spares=0"), words);
      boolean isReported = outcome.of("anomaly").toString().contains("Replicas differ");
      if (outcome.succeeded() && isReported && !outcome.log().isEmpty()) {
        var delay = outcome.log().getFirst().split(" ");
        say.accept("fault %d: found after %s steps, %s s".formatted(fault, delay[0], delay[1]));
      } else {
        say.accept("fault " + fault + (isReported ? ": THE RUN FAILED" : ": NOT FOUND"));
        good = false;
      }
    }
    return good;
  }
}
