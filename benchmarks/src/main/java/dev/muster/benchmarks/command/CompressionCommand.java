package dev.muster.benchmarks.command;

import dev.muster.benchmarks.parts.SlowNetwork;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import dev.muster.cli.hosts.TestHosts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench compression}. */
@Command(
    name = "compression",
    description =
        "Compare time and loss with and without gradient compression, for the"
            + " built-in GPT on two hosts with a slow network.",
    footer = {
      "",
      "The hosts are Linux namespaces (needs root). The first third of the steps"
          + " is never compressed.",
      "",
      "Examples:",
      "  muster bench compression --rate 100mbit --seeds 1"
    })
final class CompressionCommand implements Callable<Integer> {
  private static final String MODEL =
      "width=256 layers=4 batch=4 context=32 learning-rate=0.001 warmup-steps=20 device=cpu"
          + " evaluation-windows=200";

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--rate",
      paramLabel = "RATE",
      description = "Bandwidth of each link. Default: 1gbit.")
  private String rate = "1gbit";

  @Option(names = "--steps", paramLabel = "N", description = "Steps per run. Default: 180.")
  private int steps = 180;

  @Option(names = "--seeds", paramLabel = "N", description = "Pairs of runs. Default: 3.")
  private int seeds = 3;

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Option(names = "-D", paramLabel = "key=value", description = "Set any configuration key.")
  private Map<String, String> keys = Map.of();

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (steps < 60 || seeds < 1) {
      throw UserError.usage(
          "at least 60 steps and one seed: --steps %d --seeds %d".formatted(steps, seeds));
    }
    var missing = TestHosts.missing();
    if (missing.isPresent()) {
      throw UserError.failed(missing.get());
    }
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    file.say("model: %s; two hosts at %s".formatted(MODEL, rate));
    int plain = steps / 3;
    file.say("seed  gradients    ms a step  after step %-4d held-out loss".formatted(plain));
    var ratios = new ArrayList<Double>();
    for (int seed = 1; seed <= seeds; seed++) {
      var whole = train(seed, MODEL);
      file.say(row(seed, "as they are", whole, plain));
      var signs = train(seed, MODEL + " compress=" + plain);
      file.say(row(seed, "compressed", signs, plain));
      ratios.add(whole.stepMs(plain) / signs.stepMs(plain));
    }
    ratios.sort(null);
    file.say(
        String.format(
            Locale.ROOT,
            "compressed steps are %.2f times as fast (median)",
            ratios.get((seeds - 1) / 2)));
    file.keep(results);
    return ExitCodes.SUCCESS;
  }

  private SlowNetwork train(int seed, String settings) throws IOException, InterruptedException {
    var job = new ArrayList<>(List.of("--steps", "" + steps, "--seed", "" + seed));
    for (var setting : settings.split(" ")) {
      job.add("-Dmuster.worker.settings." + setting);
    }
    keys.forEach((key, value) -> job.add("-D" + key + "=" + value));
    try (var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")))) {
      return SlowNetwork.train(scratch.path().toAbsolutePath(), rate, job);
    }
  }

  private static String row(int seed, String name, SlowNetwork run, int plain) {
    return String.format(
        Locale.ROOT,
        "%4d  %-12s %9.0f %15.0f %14.3f",
        seed,
        name,
        run.stepMs(0),
        run.stepMs(plain),
        run.loss());
  }
}
