package dev.muster.benchmarks.command;

import dev.muster.benchmarks.overhead.Contender;
import dev.muster.benchmarks.overhead.PeersBench;
import dev.muster.benchmarks.overhead.Workload;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench peers}. */
@Command(
    name = "peers",
    description =
        "Run a DDP loop and a Trainer script under torchrun, Muster, DLRover, torchft and NVRx:"
            + " first step, undisturbed step, host memory, and the time from a kill to the next new"
            + " step.",
    footer = {
      "",
      "Needs an idle machine, user namespaces, and",
      "  pip install torch transformers accelerate",
      "Installs the peers from PyPI into Muster's cache folder.",
      "",
      "Examples:",
      "  muster bench peers --chart peers.svg",
      "  muster bench peers --scripts loop --systems muster,torchft --runs 3"
    })
final class PeersCommand extends TestbedCommand {
  private static final Map<String, Workload> SCRIPTS =
      Map.of("loop", Workload.MLP_LOOP, "trainer", Workload.MLP_TRAINER);

  @Option(
      names = "--scripts",
      paramLabel = "NAME",
      split = ",",
      description = "Any of loop, trainer. Default: both.")
  private List<String> scripts = List.of("loop", "trainer");

  @Option(
      names = "--systems",
      paramLabel = "NAME",
      split = ",",
      description = "Any of torchrun, muster, dlrover, torchft, torchft-async, nvrx. Default: all.")
  private List<Contender> systems =
      Stream.of(Contender.values()).filter(system -> system != Contender.BASELINE).toList();

  @Option(
      names = "--steps",
      paramLabel = "N",
      description = "Timed steps before the kill, a multiple of 10. Default: 30.")
  private int steps = 30;

  @Option(
      names = "--muster-steps",
      paramLabel = "N",
      description =
          "The same for Muster, whose snapshots are rarer than the other systems' saves. Default:"
              + " 600.")
  private int musterSteps = 600;

  @Option(names = "--runs", paramLabel = "N", description = "Runs of each system. Default: 1.")
  private int runs = 1;

  @Option(names = "--chart", paramLabel = "FILE", description = "Draw the results as an SVG.")
  private Path chart;

  @Override
  protected boolean measure() throws IOException, InterruptedException {
    if (runs < 1
        || IntStream.of(steps, musterSteps)
            .anyMatch(n -> n < 1 || n % PeersBench.ROUND_STEPS != 0)) {
      throw UserError.usage(
          "--runs must be at least 1, and --steps and --muster-steps positive multiples of 10");
    }
    if (!SCRIPTS.keySet().containsAll(scripts)) {
      throw UserError.usage("--scripts takes loop and trainer, not " + String.join(",", scripts));
    }
    if (systems.contains(Contender.BASELINE)) {
      throw UserError.usage(
          "the baseline always runs and cannot recover; remove it from --systems");
    }
    var testbed = openTestbed();
    say(
        "first step; mean and CPU time of "
            + steps
            + " calm steps ("
            + musterSteps
            + " for Muster) over plain torchrun's; their peak"
            + " host memory; SIGKILL to the next new step on all ranks that go on");
    var bench =
        new PeersBench(
            testbed, system -> system == Contender.MUSTER ? musterSteps : steps, this::say);
    boolean good = true;
    for (var script : scripts.stream().distinct().toList()) {
      try {
        bench.measure(SCRIPTS.get(script), systems.stream().distinct().toList(), runs);
      } catch (IOException failure) {
        say("  FAILED under plain torchrun: " + failure.getMessage());
        good = false;
      }
    }
    good &= !bench.hasMusterFailed();
    if (!bench.isComplete()) {
      keepScratch();
    }
    var svg = bench.chart();
    if (chart != null && svg.isPresent()) {
      try {
        Files.createDirectories(chart.toAbsolutePath().getParent());
        Files.writeString(chart, svg.get());
      } catch (IOException e) {
        errors().println("cannot write the chart: " + e);
        return false;
      }
    }
    return good;
  }
}
