package dev.muster.benchmarks.frameworks;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.frameworks.Kill.Moment;
import dev.muster.protocol.Median;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Measures what a save and a kill cost Trainer with ZeRO-2 at 103 million parameters. Each launcher
 * loses a rank directly after a save, so neither redoes a step.
 *
 * @param flags further flags of {@code muster run}
 * @param dlrover the folder of DLRover's packages
 * @param kills the number of kills under each launcher, each in a run of its own
 */
public record LargeComparison(String python, List<String> flags, Path dlrover, int kills) {
  /** The first snapshot into each of the two buffers faults its pages in. */
  private static final int COLD_SNAPSHOTS = 2;

  private static final int SNAPSHOTS = COLD_SNAPSHOTS + 5;

  /** Prints the results, and returns whether every figure was measured. */
  public boolean run(Path folder, Consumer<String> out) throws IOException {
    out.accept("Trainer with ZeRO-2, 103M parameters, fp32, AdamW, 2 ranks; a snapshot every step");
    var ours = killed(Launcher.RESTARTING, folder.resolve("muster"), SNAPSHOTS, List.of(), out);
    var warm = ours.undisturbed().values("snapshot").stream().skip(COLD_SNAPSHOTS).toList();
    if (warm.isEmpty()) {
      out.accept("Muster took no warm snapshot");
      return false;
    }
    var bytes =
        IntStream.range(0, Kill.RANKS)
            .mapToObj(rank -> ours.values("bytes" + rank).getLast())
            .toList();
    var arguments = List.of(dlrover.toString(), String.join(",", bytes));
    var stock = killed(Launcher.TORCHRUN, folder.resolve("torchrun"), 1, arguments, out);
    double copy =
        stock.values("copy").isEmpty() ? Double.NaN : Median.of(numbers(stock.values("copy")));
    out.accept(
        "seconds between two barriers; the ranks save " + String.join(" and ", bytes) + " bytes");
    out.accept(row("one memory copy", stock.values("copy"), copy));
    out.accept(row("Muster's snapshot", warm, copy));
    out.accept(row("DLRover's Flash Checkpoint", stock.values("dlrover"), copy));
    out.accept(row("Trainer's save to /dev/shm", stock.values("stock"), copy));
    var byMuster = new ArrayList<>(List.of(ours));
    var byTorchrun = new ArrayList<>(List.of(stock));
    for (int run = 2; run <= kills; run++) {
      byMuster.add(
          killed(Launcher.RESTARTING, folder.resolve("muster-" + run), SNAPSHOTS, List.of(), out));
      byTorchrun.add(
          killed(Launcher.TORCHRUN, folder.resolve("torchrun-" + run), 1, List.of("saves"), out));
    }
    if (!Stream.concat(byMuster.stream(), byTorchrun.stream()).allMatch(each -> each.survived(1))) {
      return false;
    }
    out.accept(
        format(
            "medians of %d kills: Muster %.2f s, torchrun %.2f s",
            kills, recoverySeconds(byMuster), recoverySeconds(byTorchrun)));
    return !stock.values("dlrover").isEmpty();
  }

  private static double recoverySeconds(List<TrainingRecord> runs) {
    return Median.of(runs.stream().map(each -> each.recoveries().getFirst().seconds()).toList());
  }

  private TrainingRecord killed(
      Launcher launcher, Path folder, int step, List<String> arguments, Consumer<String> out)
      throws IOException {
    var all = new ArrayList<>(flags);
    all.add("-Dmuster.checkpoint.memory-every=1");
    var small = Setup.ZERO2.script(python, all);
    var words = new ArrayList<>(List.of("large.py"));
    words.addAll(arguments);
    var script = new Script(python, small.prefix(), small.flags(), words);
    var kill = new Kill(step, 1, Moment.FORWARD, 0);
    var plan = launcher == Launcher.TORCHRUN ? List.of(kill) : List.of(Kill.PAUSE, kill);
    var record = launcher.run(script, folder, step + 1, step + 1, plan);
    for (var recovery : record.recoveries()) {
      var line = "%-10s %6.2f s from SIGKILL to the next new step, %d steps redone";
      out.accept(format(line, launcher, recovery.seconds(), recovery.redone()));
    }
    return record;
  }

  private static List<Double> numbers(List<String> values) {
    return values.stream().map(Double::valueOf).toList();
  }

  private static String row(String name, List<String> values, double copy) {
    if (values.isEmpty()) {
      return name + ": failed";
    }
    var seconds = numbers(values);
    return format(
        "%-27s %5.2f copies; median of %d: %.3f s (%.3f to %.3f)",
        name,
        Median.of(seconds) / copy,
        seconds.size(),
        Median.of(seconds),
        Collections.min(seconds),
        Collections.max(seconds));
  }
}
