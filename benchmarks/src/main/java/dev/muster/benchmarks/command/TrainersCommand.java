package dev.muster.benchmarks.command;

import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Emulator;
import dev.muster.benchmarks.harness.Figures;
import dev.muster.benchmarks.trainers.KilledTrainer;
import dev.muster.benchmarks.trainers.KilledTrainer.Result;
import dev.muster.benchmarks.trainers.LargeTrainer;
import dev.muster.benchmarks.trainers.Timeline.Recovery;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.function.ToDoubleFunction;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench trainers}. */
@Command(
    name = "trainers",
    description =
        "Time the saves and the recoveries of Megatron-LM and torchtitan on emulated GPUs, with"
            + " Muster's snapshots and with their own asynchronous checkpoints under torchrun.",
    footer = {
      "",
      "Needs a clone of the repository in which emulator/install.sh and"
          + " scripts/install-libraries.sh megatron-0.17 torchtitan have run.",
      "",
      "Examples:",
      "  muster bench trainers",
      "  muster bench trainers --frameworks megatron --kills 5"
    })
final class TrainersCommand extends BenchmarkCommand {
  private static final int EVERY = 8;
  private static final String ROW = "%-9s %10s %7s %14s %11s %9s %7s";

  @Option(
      names = "--frameworks",
      paramLabel = "megatron|torchtitan",
      split = ",",
      description = "Default: both.")
  private List<LargeTrainer> trainers = List.of(LargeTrainer.values());

  @Option(names = "--kills", paramLabel = "N", description = "Kills in each run. Default: 3.")
  private int kills = 3;

  @Option(
      names = "--between",
      paramLabel = "SECONDS",
      description = "Training before each kill, in which spares get ready. Default: 45.")
  private int betweenSeconds = 45;

  @Option(
      names = "--every-step",
      description =
          "Muster takes a snapshot in every step, instead of one for each of torchrun's saves.")
  private boolean everyStep;

  @Option(
      names = "--async-mode",
      paramLabel = "MODE",
      description = "The async_mode of torchtitan's checkpointer. Default: async.")
  private String asyncMode = "async";

  @Override
  protected boolean measure() throws IOException {
    if (kills < 1) {
      throw UserError.usage("--kills must be at least 1");
    }
    for (var trainer : trainers) {
      if (!Files.isExecutable(trainer.python())) {
        throw UserError.usage(
            trainer + " is missing: run scripts/install-libraries.sh " + trainer.libraries());
      }
    }
    var version = Emulator.pyTorch();
    sayHeading();
    say("two ranks on emulated GPUs, %s; a save every %d steps; medians", version, EVERY);
    if (everyStep) {
      say("Muster takes a snapshot in every step");
    }
    try {
      for (var trainer : trainers) {
        compare(
            new KilledTrainer(
                trainer, EVERY, kills, Duration.ofSeconds(betweenSeconds), asyncMode));
      }
    } catch (IOException e) {
      keepScratch();
      throw e;
    }
    return true;
  }

  private void compare(KilledTrainer runs) throws IOException {
    var torchrun = runs.underTorchrun(scratch().resolve(runs.trainer() + "-torchrun"));
    var muster =
        runs.underMuster(scratch().resolve(runs.trainer() + "-muster"), everyStep ? 1 : EVERY);
    double copy = Math.min(torchrun.timeline().copy(), muster.timeline().copy());
    say("");
    say(
        "%s: %d MB for each rank, which a memory copy moves in %.3f s",
        runs.trainer().libraries(), muster.timeline().bytes() / 1_000_000, copy);
    say(ROW, "", "save blocks", "copies", "steps and save", "first step", "new step", "redone");
    row("torchrun", torchrun, torchrun.timeline().blocked(EVERY), copy);
    double blocked =
        everyStep
            ? muster.timeline().pause(EVERY) - torchrun.timeline().pause(EVERY)
            : muster.timeline().blocked(EVERY);
    row("Muster", muster, blocked, copy);
    say(
        "from a kill to the next new step, Muster takes %.2f of torchrun's time",
        median(muster, Recovery::newSeconds) / median(torchrun, Recovery::newSeconds));
  }

  private void row(String launcher, Result result, double blocked, double copy) {
    say(
        ROW,
        launcher,
        Figures.format("%.3f s", blocked),
        Figures.format("%.1f", blocked / copy),
        Figures.format("%.2f s", result.timeline().cycle(EVERY)),
        Figures.format("%.1f s", median(result, Recovery::firstSeconds)),
        Figures.format("%.1f s", median(result, Recovery::newSeconds)),
        Figures.format("%.0f", median(result, Recovery::redone)));
  }

  private static double median(Result result, ToDoubleFunction<Recovery> figure) {
    return Figures.percentile(result.recoveries().stream().mapToDouble(figure), 50);
  }
}
