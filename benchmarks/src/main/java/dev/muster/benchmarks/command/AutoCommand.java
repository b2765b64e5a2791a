package dev.muster.benchmarks.command;

import dev.muster.benchmarks.plan.TroubledRun;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench auto}. */
@Command(
    name = "auto",
    description =
        "Compare steps per hour with and without --auto on four local nodes: one"
            + " runs only a quarter of the time, another dies.",
    footer = {"", "Examples:", "  muster bench auto --seeds 1"})
final class AutoCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--seconds",
      paramLabel = "N",
      description = "Duration of each run. Default: 120.")
  private int seconds = 120;

  @Option(names = "--seeds", paramLabel = "N", description = "Pairs of runs. Default: 3.")
  private int seeds = 3;

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (seconds < 60 || seconds > 3600 || seeds < 1) {
      throw UserError.usage(
          "60 to 3600 seconds, and at least one seed: --seconds %d --seeds %d"
              .formatted(seconds, seeds));
    }
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    boolean pays = true;
    try (var scratch =
        ScratchFolder.in(Files.createDirectories(Path.of("runs").toAbsolutePath()))) {
      for (int seed = 1; seed <= seeds; seed++) {
        pays &= pays(seed, scratch.path(), file);
      }
    }
    file.keep(results);
    return pays ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  private boolean pays(int seed, Path scratch, ResultFile file)
      throws IOException, InterruptedException {
    var length = Duration.ofSeconds(seconds);
    var plain = new TroubledRun(seed, length);
    file.say(plain.toString());
    double without = plain.play(scratch.resolve("plain-" + seed), false).stepsPerHour();
    var with = new TroubledRun(seed, length).play(scratch.resolve("auto-" + seed), true);
    with.changes().forEach(change -> file.say("  " + change));
    file.say(
        String.format(
            Locale.ROOT,
            "  %,.0f steps an hour without --auto, %,.0f with it: %.2f times as many",
            without,
            with.stepsPerHour(),
            with.stepsPerHour() / without));
    return with.stepsPerHour() > without;
  }
}
