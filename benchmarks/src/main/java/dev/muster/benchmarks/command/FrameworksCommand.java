package dev.muster.benchmarks.command;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.frameworks.Framework;
import dev.muster.benchmarks.frameworks.Kill;
import dev.muster.benchmarks.frameworks.LargeComparison;
import dev.muster.benchmarks.frameworks.Launcher;
import dev.muster.benchmarks.frameworks.ResumeComparison;
import dev.muster.benchmarks.frameworks.Setup;
import dev.muster.benchmarks.frameworks.TrainingRecord;
import dev.muster.benchmarks.frameworks.TrainingRecord.Recovery;
import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Emulator;
import dev.muster.benchmarks.harness.Python;
import dev.muster.benchmarks.overhead.Contender;
import dev.muster.benchmarks.overhead.PeerPackages;
import dev.muster.cli.UserError;
import dev.muster.protocol.Median;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench frameworks}. */
@Command(
    name = "frameworks",
    description =
        "Kill ranks of unchanged Trainer, TRL, Lightning, Accelerate and Fabric scripts in steps,"
            + " evaluations and saves. Compare recovery in place with restarts by Muster and by"
            + " torchrun, and the results with an undisturbed run under torchrun."
            + " With --setups or --large, compare the resume from memory instead.",
    footer = {
      "",
      "Needs: pip install torch transformers accelerate lightning trl peft datasets",
      "--setups and --large also need deepspeed; fsdp1 and zero3-gpu need the GPU emulator.",
      "",
      "Examples:",
      "  muster bench frameworks",
      "  muster bench frameworks --frameworks trainer --kills 4 --restarts 0",
      "  muster bench frameworks --setups zero3,grpo --restarts 1"
    })
final class FrameworksCommand extends BenchmarkCommand {
  private static final String ROW = "%-10s %-20s %5s %7s %7s %6s  %-10s %-6s %s";

  @Option(
      names = "--frameworks",
      paramLabel = "NAME",
      split = ",",
      description =
          "Any of trainer, trl, lightning, accelerate, fabric. Default: all, or none with"
              + " --setups or --large.")
  private List<Framework> frameworks = List.of();

  @Option(
      names = "--setups",
      paramLabel = "NAME",
      split = ",",
      description =
          "Set-ups that resume from memory: zero2, zero3, offload, pipeline, fsdp1,"
              + " compiled, grpo, zero3-gpu, zero3-host.")
  private List<Setup> setups = List.of();

  @Option(
      names = "--large",
      description =
          "Time a save and a kill at 103M parameters with ZeRO-2, beside DLRover, which is"
              + " installed into Muster's cache.")
  private boolean large;

  @Option(names = "--elastic", description = "Run --setups and --large with muster run --elastic.")
  private boolean elastic;

  @Option(
      names = "--kills",
      paramLabel = "N",
      description = "Kills under --elastic, and of a set-up under Muster. Default: 20.")
  private int kills = 20;

  @Option(
      names = "--restarts",
      paramLabel = "N",
      description = "Kills under each launcher that resumes from the script's save. Default: 3.")
  private int restarts = 3;

  @Option(names = "--python", paramLabel = "PROGRAM", description = "Default: python3.")
  private String python = "python3";

  @Option(
      names = "--seed",
      paramLabel = "K",
      description = "Seed for choosing ranks and moments. Default: 1.")
  private long seed = 1;

  @Override
  protected boolean measure() throws IOException, InterruptedException {
    if (kills < 1 || restarts < 0) {
      throw UserError.usage("--kills must be at least 1, and --restarts at least 0");
    }
    python = Python.anywhere(python);
    boolean fromMemory = large || !setups.isEmpty();
    if (frameworks.isEmpty() && !fromMemory) {
      frameworks = List.of(Framework.values());
    }
    if (setups.stream().anyMatch(Setup::isEmulated)) {
      Emulator.pyTorch(); // refuses now, not after the other set-ups
    }
    var packages = "torch transformers trl peft lightning accelerate";
    var versions = Python.versions(python, packages + (fromMemory ? " deepspeed" : ""));
    sayHeading();
    say(versions);
    boolean good = frameworks.isEmpty() || compareInPlace(scratch());
    good &= compareFromMemory(scratch());
    return good;
  }

  private boolean compareFromMemory(Path scratch) throws IOException, InterruptedException {
    var flags = elastic ? List.of("--elastic") : List.<String>of();
    var comparison = new ResumeComparison(python, flags, kills, restarts, seed);
    if (!setups.isEmpty()) {
      ResumeComparison.heading().forEach(this::say);
    }
    boolean good = true;
    for (var setup : setups.stream().distinct().toList()) {
      good &= comparison.run(setup, scratch.resolve(setup.toString()), this::say);
    }
    if (large) {
      var dlrover = PeerPackages.install(Contender.DLROVER, python);
      say(PeerPackages.release(Contender.DLROVER));
      good &=
          new LargeComparison(python, flags, dlrover, restarts)
              .run(scratch.resolve("large"), this::say);
    }
    return good;
  }

  private boolean compareInPlace(Path scratch) throws IOException {
    say("gloo, 2 ranks, evaluation and save every 10 steps");
    say("seconds from SIGKILL to the next new step; most steps redone; undisturbed step");
    say(
        ROW,
        "script",
        "launcher",
        "kills",
        "median",
        "max",
        "redone",
        "parameters",
        "losses",
        "step");
    boolean good = true;
    for (var framework : frameworks.stream().distinct().toList()) {
      good &= compare(framework, scratch.resolve(framework.toString()));
    }
    return good;
  }

  private boolean compare(Framework framework, Path folder) throws IOException {
    int steps = Kill.stepsFor(Math.max(kills, restarts));
    var undisturbed =
        Launcher.TORCHRUN.run(python, framework, folder.resolve("calm"), steps, List.of());
    if (!undisturbed.finished()) {
      say(framework + ": the undisturbed run under torchrun failed");
      return false;
    }
    boolean good = true;
    for (var launcher : restarts == 0 ? List.of(Launcher.ELASTIC) : List.of(Launcher.values())) {
      boolean inPlace = launcher == Launcher.ELASTIC;
      int count = inPlace ? kills : restarts;
      // Under torchrun, the torn checkpoint of a kill in a save would end the job for good.
      var plan = Kill.random(count, inPlace, new Random(seed));
      var record =
          launcher.run(
              python,
              framework,
              folder.resolve(launcher.name()),
              inPlace ? steps : Kill.stepsFor(count),
              plan);
      if (!record.survived(count)) {
        say(framework + ": " + launcher + " did not train to the end through all kills");
        good = false;
        continue;
      }
      say(row(framework, launcher, record, undisturbed));
      good &= !inPlace || recoveredInPlace(record, undisturbed);
    }
    return good;
  }

  private boolean recoveredInPlace(TrainingRecord record, TrainingRecord undisturbed) {
    return record.processes() == undisturbed.processes() + kills
        && record.parameters().equals(undisturbed.parameters())
        && record.losses().equals(undisturbed.losses())
        && record.recoveries().stream().allMatch(recovery -> recovery.redone() <= 1);
  }

  private static String verdict(boolean equal) {
    return equal ? "equal" : "differ";
  }

  /** Runs that restart are shorter than the undisturbed one, so only their losses are compared. */
  private static String row(
      Framework framework, Launcher launcher, TrainingRecord record, TrainingRecord undisturbed) {
    var seconds = record.recoveries().stream().map(Recovery::seconds).toList();
    double step = record.stepSeconds();
    return ROW.formatted(
        framework,
        launcher,
        seconds.size(),
        format("%.2f", Median.of(seconds)),
        format("%.2f", Collections.max(seconds)),
        record.mostRedone(),
        launcher == Launcher.ELASTIC
            ? verdict(record.parameters().equals(undisturbed.parameters()))
            : "-",
        verdict(
            launcher == Launcher.ELASTIC
                ? record.losses().equals(undisturbed.losses())
                : undisturbed.losses().entrySet().containsAll(record.losses().entrySet())),
        format("%.1f ms, %+.1f %%", 1e3 * step, 100 * (step / undisturbed.stepSeconds() - 1)));
  }
}
