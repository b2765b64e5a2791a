package dev.muster.benchmarks.command;

import dev.muster.benchmarks.corruption.CheckCost;
import dev.muster.benchmarks.corruption.Fault;
import dev.muster.benchmarks.corruption.Fault.Kind;
import dev.muster.benchmarks.corruption.Fault.Target;
import dev.muster.benchmarks.corruption.FaultCampaign;
import dev.muster.benchmarks.corruption.PacedFaults;
import dev.muster.benchmarks.corruption.ScriptRuns;
import dev.muster.benchmarks.corruption.Setup;
import dev.muster.benchmarks.corruption.SoundRuns;
import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Emulator;
import dev.muster.benchmarks.harness.Python;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench corruption}. */
@Command(
    name = "corruption",
    description =
        "Flip bits of parameters, optimizer state and gradients in a DDP script, and report which"
            + " faults Muster finds, blames and undoes. Also counts false alarms and times the"
            + " checks.",
    footer = {
      "",
      "Parts:",
      "  faults     all kinds of faults, at default settings",
      "  recompute  a sixth as many, in gradients, with a recomputation every 4 steps",
      "  norms      a sixth as many that make a gradient huge, with and without that check",
      "  paced      a fortieth as many, in 292 tensors, whose checks the budget paces",
      "  sound      false alarms, with dropout, BatchNorm, bf16 and uneven batches",
      "  cost       step times at 126 million parameters, with and without the checks",
      "",
      "The GPU setups need a clone of the repository in which emulator/install.sh has run.",
      "",
      "Examples:",
      "  muster bench corruption",
      "  muster bench corruption --faults 24 --setups cpu-2 --parts faults",
      "  muster bench corruption --parts sound,cost"
    })
final class CorruptionCommand extends BenchmarkCommand {
  private static final String RECOMPUTE = "-Dmuster.checks.recompute-every=4";
  private static final int LAYERS = 30; // of Linear(2048, 2048): 126 million parameters
  private static final int PACED_WIDTH = 96; // 1.4 million parameters

  @Option(
      names = "--parts",
      paramLabel = "PART",
      split = ",",
      description = "See below. Default: faults,recompute.")
  private List<Part> parts = List.of(Part.FAULTS, Part.RECOMPUTE);

  @Option(names = "--faults", paramLabel = "N", description = "Default: 200.")
  private int faults = 200;

  @Option(
      names = "--setups",
      paramLabel = "cpu-2|cpu-4|gpu-2|gpu-4",
      split = ",",
      description = "Devices and ranks for the faults; the GPUs are emulated. Default: all.")
  private List<Setup> setups = List.of(Setup.values());

  @Option(names = "--sound-steps", paramLabel = "N", description = "Default: 100000.")
  private int soundSteps = 100_000;

  @Option(names = "--cost-steps", paramLabel = "N", description = "In each run. Default: 50.")
  private int costSteps = 50;

  @Option(names = "--seed", paramLabel = "K", description = "Chooses the faults. Default: 1.")
  private long seed = 1;

  @Option(names = "--python", paramLabel = "PROGRAM", description = "For CPUs. Default: python3.")
  private String python = "python3";

  private enum Part {
    FAULTS,
    RECOMPUTE,
    NORMS,
    PACED,
    SOUND,
    COST;

    @Override
    public String toString() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  @Override
  protected boolean measure() throws IOException, InterruptedException {
    if (faults < 1 || soundSteps < 2 || costSteps < 1) {
      throw UserError.usage("--faults and --cost-steps must be at least 1, and --sound-steps 2");
    }
    python = Python.anywhere(python);
    setups = setups.stream().distinct().toList();
    var versions = "PyTorch " + Python.torchVersion(python) + " on CPUs";
    if (parts.contains(Part.FAULTS) && setups.stream().anyMatch(Setup::emulated)) {
      versions += "; the CUDA build of " + Emulator.pyTorch() + " on emulated GPUs";
    }
    sayHeading();
    say(versions);
    var runs = new ScriptRuns(python, scratch());
    boolean good = true;
    for (var part : parts) {
      say("");
      good &= run(part, runs);
    }
    return good;
  }

  private boolean run(Part part, ScriptRuns runs) throws IOException, InterruptedException {
    var cheap = setups.stream().filter(setup -> !setup.emulated()).toList();
    return switch (part) {
      case FAULTS -> inject(faults, setups, List.of(), runs, Target.values());
      case RECOMPUTE ->
          inject(Math.ceilDiv(faults, 6), cheap, List.of(RECOMPUTE), runs, Target.GRADIENT);
      case NORMS -> injectHuge("true", cheap, runs) & injectHuge("false", cheap, runs);
      case PACED -> {
        say("flips in one of 292 tensors with 1.4 million parameters, at the default budget");
        yield PacedFaults.run(
            runs, Math.ceilDiv(faults, 40), PACED_WIDTH, new Random(seed), this::say);
      }
      case SOUND -> {
        say("sound steps with dropout, BatchNorm, bf16 and batches of 2 to 32 samples");
        yield SoundRuns.run(runs, soundSteps, this::say);
      }
      case COST -> {
        say(costSteps + " steps of DDP and AdamW with 126 million parameters on two ranks");
        yield CheckCost.compare(runs, costSteps, LAYERS, this::say);
      }
    };
  }

  private boolean injectHuge(String check, List<Setup> on, ScriptRuns runs)
      throws IOException, InterruptedException {
    var flag = "-Dmuster.checks.gradients=" + check;
    say("flips of a gradient's highest exponent bit, with " + flag);
    var kinds = Kind.of(List.of(Target.GRADIENT)).stream().filter(Kind::exponent).toList();
    return new FaultCampaign(runs, List.of(flag), this::say)
        .changing(Fault::inHighestBit)
        .run(Math.ceilDiv(faults, 6), kinds, on, new Random(seed));
  }

  private boolean inject(
      int count, List<Setup> on, List<String> flags, ScriptRuns runs, Target... targets)
      throws IOException, InterruptedException {
    say("faults with " + (flags.isEmpty() ? "default settings" : String.join(" ", flags)));
    say("median and max: steps until found; right and wrong: the rank that was blamed");
    return new FaultCampaign(runs, flags, this::say)
        .run(count, Kind.of(List.of(targets)), on, new Random(seed));
  }
}
