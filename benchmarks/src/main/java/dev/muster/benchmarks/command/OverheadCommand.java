package dev.muster.benchmarks.command;

import dev.muster.benchmarks.overhead.Contender;
import dev.muster.benchmarks.overhead.EarlyStepsBench;
import dev.muster.benchmarks.overhead.OverheadBench;
import dev.muster.benchmarks.overhead.Workload;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench overhead}. */
@Command(
    name = "overhead",
    description =
        "Compare undisturbed runs under `muster run --elastic` with torchrun: first step, step"
            + " time, CPU time and host memory, with 95 %% intervals and a verdict on each limit.",
    footer = {
      "",
      "Needs an idle machine, user namespaces, and",
      "  pip install torch transformers accelerate lightning",
      "The workloads with DeepSpeed also need that package.",
      "Downloads distilgpt2 from Hugging Face.",
      "",
      "Examples:",
      "  muster bench overhead",
      "  muster bench overhead --workloads trainer --seconds 120 --pairs 10"
    })
final class OverheadCommand extends TestbedCommand {
  @Option(
      names = "--workloads",
      paramLabel = "NAME",
      split = ",",
      description = "Any of ${COMPLETION-CANDIDATES}. Default: the first five.")
  private List<Workload> workloads =
      List.of(
          Workload.TRAINER,
          Workload.LOOP,
          Workload.SMALL_TRAINER,
          Workload.SMALL_LIGHTNING,
          Workload.SMALL_ACCELERATE);

  @Option(
      names = "--seconds",
      paramLabel = "S",
      description = "How long the two jobs of a pair take turns. Default: 45.")
  private int seconds = 45;

  @Option(
      names = "--shared-seconds",
      paramLabel = "S",
      description =
          "How long they then train at the same time on the same cores, which compares CPU times"
              + " with less noise. Default: 30.")
  private int sharedSeconds = 30;

  @Option(
      names = "--pairs",
      paramLabel = "N",
      description = "Pairs of jobs for each workload; each pair is one sample. Default: 4.")
  private int pairs = 4;

  @Option(
      names = "--control",
      description = "Compare torchrun with itself, to see the error of the method.")
  private boolean control;

  @Option(
      names = "--default-heap",
      description =
          "Run torchrun with glibc's default heap settings. Otherwise it gets Muster's, which"
              + " avoid page faults on CPUs.")
  private boolean defaultHeap;

  @Option(
      names = "--only-starts",
      description = "Measure only the time to the first step, so that many pairs take little time.")
  private boolean onlyStarts;

  @Option(
      names = "--early-steps",
      description =
          "Time the first 600 steps of runs that do not take turns, with and without --elastic."
              + " --pairs is the number of runs of each launcher.")
  private boolean earlySteps;

  @Override
  protected boolean measure() throws IOException, InterruptedException {
    if (seconds < 1 || pairs < 1) {
      throw UserError.usage("--seconds and --pairs must be at least 1");
    }
    var testbed = openTestbed();
    if (defaultHeap) {
      testbed.keepDefaultHeap();
    }
    var candidate = control ? Contender.BASELINE : Contender.MUSTER;
    var bench = new OverheadBench(testbed, candidate, seconds, sharedSeconds, pairs, this::say);
    boolean good = true;
    for (var workload : workloads) {
      try {
        if (earlySteps) {
          new EarlyStepsBench(testbed, pairs, this::say).measure(workload);
        } else if (onlyStarts) {
          bench.measureStarts(workload);
        } else {
          good &= bench.measure(workload);
        }
      } catch (IOException failure) {
        say("  FAILED: " + failure.getMessage());
        good = false;
      }
    }
    return good;
  }
}
