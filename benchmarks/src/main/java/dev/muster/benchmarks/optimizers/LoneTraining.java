package dev.muster.benchmarks.optimizers;

import dev.muster.cli.process.JavaCommand;
import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.trainer.ReferenceTrainers;
import dev.muster.worker.Step;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;

/**
 * A process that trains a shipped model by itself, on one core, and prints the held-out loss as it
 * falls.
 */
public final class LoneTraining {
  private static final String DIVERGED = "diverged";
  private static final String SEEN = "held-out";

  private LoneTraining() {}

  /**
   * One run.
   *
   * @param every steps between two looks at the held-out text
   */
  public record Plan(Map<String, String> settings, long seed, long steps, long every) {
    private List<String> arguments() {
      var all = new ArrayList<>(List.of("" + seed, "" + steps, "" + every));
      settings.forEach((key, value) -> all.add(key + "=" + value));
      return all;
    }

    private static Plan of(String... arguments) {
      var settings = new TreeMap<String, String>();
      for (int i = 3; i < arguments.length; i++) {
        var parts = arguments[i].split("=", 2);
        settings.put(parts[0], parts[1]);
      }
      return new Plan(
          settings,
          Long.parseLong(arguments[0]),
          Long.parseLong(arguments[1]),
          Long.parseLong(arguments[2]));
    }
  }

  /** Waits for the process. */
  public static Curve run(Plan plan) throws IOException, InterruptedException {
    var command = new ArrayList<>(JavaCommand.trainer(LoneTraining.class.getName()));
    command.addAll(plan.arguments());
    var builder = new ProcessBuilder(command).redirectErrorStream(true);
    builder.environment().put("OMP_NUM_THREADS", "1");
    builder.environment().put("OPENBLAS_NUM_THREADS", "1");
    var process = builder.start();
    try (var reader = process.inputReader(StandardCharsets.UTF_8)) {
      var points = new ArrayList<Curve.Point>();
      var others = new ArrayList<String>(); // shown only if it fails: JVMs warn of much
      for (var line = reader.readLine(); line != null; line = reader.readLine()) {
        var words = line.split(" ");
        if (words.length == 3 && words[0].equals(SEEN)) {
          points.add(new Curve.Point(Long.parseLong(words[1]), Double.parseDouble(words[2])));
        } else {
          others.add(line);
        }
      }
      int code = process.waitFor();
      if (code != 0) {
        throw new IOException(
            "a training failed: exitCode=" + code + " " + plan + "\n" + String.join("\n", others));
      }
      double rate = Double.parseDouble(plan.settings.get("learning-rate"));
      return new Curve(rate, others.contains(DIVERGED) ? List.of() : points);
    } finally {
      process.destroyForcibly();
    }
  }

  /** Arguments: seed, steps, steps between two looks, settings of the trainer. */
  public static void main(String[] arguments) {
    var plan = Plan.of(arguments);
    long bytes = ReferenceTrainers.describe(plan.settings).sharedBytesPerRank();
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, 1, 0, bytes);
    try (var alone = new LocalGroups().join(spec, 0);
        var trainer = ReferenceTrainers.create(plan.settings, plan.seed)) {
      trainer.place(0, 1);
      trainer.joined(alone);
      var data = trainer.dataset();
      var random = new SplittableRandom(plan.seed);
      for (long number = 1; number <= plan.steps; number++) {
        long[] samples = random.longs(data.globalBatch(), 0, data.samples()).toArray();
        var step = new Step(number, 0, samples, samples.length, plan.seed, alone);
        try {
          trainer.compute(step);
        } catch (IllegalStateException e) {
          System.out.println(DIVERGED); // the trainer says so by this exception
          return;
        }
        trainer.apply(step);
        if (number % plan.every == 0 || number == plan.steps) {
          trainer.beforeEvaluation();
          System.out.println(SEEN + " " + number + " " + trainer.evaluate().loss());
          if (System.out.checkError()) {
            return; // the reader has closed standard output
          }
        }
      }
    }
  }
}
