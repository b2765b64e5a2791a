package dev.muster.benchmarks.command;

import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Figures;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.cli.UserError;
import dev.muster.simulator.cluster.ClusterListener;
import dev.muster.simulator.drill.Drill;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.DrillRun;
import dev.muster.simulator.drill.HostKind;
import java.io.IOException;
import java.util.List;
import java.util.stream.LongStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench spares}. */
@Command(
    name = "spares",
    description =
        "Simulate the drill llama3-54d with spare nodes in the allocation, with nodes from a"
            + " scheduler's queue, and with neither, and compare the useful time per paid GPU"
            + " hour.",
    footer = {
      "",
      "Examples:",
      "  muster bench spares",
      "  muster bench spares --days 10 --seeds 4"
    })
final class SparesCommand extends BenchmarkCommand {
  private static final String ROW = "%-44s %9s %16s";
  private static final String NO_WARM_SPARES = "job.spares = 0, ";
  private static final String QUEUE = NO_WARM_SPARES + "policy.a.replace-nodes = 2048, ";

  private record Supply(String name, String settings) {}

  private static final List<Supply> SUPPLIES =
      List.of(
          new Supply("none; nodes return when repaired", NO_WARM_SPARES + "fleet.spares = 0"),
          new Supply("16 spare nodes in the allocation", ""),
          new Supply("4 spare nodes in the allocation", "fleet.spares = 4, job.spares = 32"),
          new Supply("requests that wait 1 h", QUEUE + "policy.a.queue.wait = 1h"),
          new Supply("requests that wait 10 min", QUEUE + "policy.a.queue.wait = 10m"),
          new Supply(
              "2 queued spares that wait 2 min, others 1 h",
              QUEUE + "policy.a { queued-spares = 2, queue { wait = 1h, spare-wait = 2m } }"));

  @Option(names = "--days", paramLabel = "N", description = "Length of a run. Default: 54.")
  private int days = 54;

  @Option(names = "--seeds", paramLabel = "N", description = "Runs in each row. Default: 2.")
  private int seeds = 2;

  /** Adds up the time for which hosts are up, which is what a run pays for. */
  private static final class PaidTime implements ClusterListener {
    private double hostNs;
    private int hosts;
    private long sinceNs;

    private void change(long nowNs, int by) {
      hostNs += (double) hosts * (nowNs - sinceNs);
      sinceNs = nowNs;
      hosts += by;
    }

    @Override
    public void hostUp(long nowNs, int node) {
      change(nowNs, 1);
    }

    @Override
    public void hostDown(long nowNs, int node) {
      change(nowNs, -1);
    }
  }

  private record Run(double goodput, double usefulPerPaid, boolean held) {}

  @Override
  protected boolean measure() throws IOException {
    if (days < 1 || seeds < 1) {
      throw UserError.usage("--days and --seeds must be at least 1");
    }
    sayCommand();
    say("16,384 ranks on 2,048 nodes for %d days; means of %d seeds", days, seeds);
    var drill = Resources.text(DrillReader.class, "/dev/muster/simulator/drills/llama3-54d.conf");
    boolean held = true;
    for (int fewest : List.of(16_384, 15_360)) {
      say("");
      var job = fewest == 16_384 ? "a job that waits for its size" : "a job that can shrink";
      say(ROW, job, "goodput", "useful per paid");
      for (var supply : SUPPLIES) {
        var changes = "\nhorizon = %dd, fleet.slots = 8, job.min-workers = %d\n%s\n";
        var changed = DrillReader.parse(drill + changes.formatted(days, fewest, supply.settings));
        var runs =
            LongStream.rangeClosed(1, seeds).parallel().mapToObj(n -> run(changed, n)).toList();
        say(
            ROW,
            supply.name,
            percent(runs.stream().mapToDouble(Run::goodput).average().orElseThrow()),
            percent(runs.stream().mapToDouble(Run::usefulPerPaid).average().orElseThrow()));
        held &= runs.stream().allMatch(Run::held);
      }
    }
    return held;
  }

  private Run run(Drill drill, long seed) {
    var paid = new PaidTime();
    var outcome = DrillRun.play(drill, seed, HostKind.CORE, paid);
    paid.change(drill.horizonNs(), 0);
    outcome.violations().forEach(violation -> errors().println(violation));
    double usefulNs = outcome.weightedGoodput() * drill.workers() * drill.horizonNs();
    return new Run(
        outcome.weightedGoodput(),
        usefulNs / (paid.hostNs * drill.gpusPerNode()),
        outcome.violations().isEmpty() && outcome.end().isEmpty());
  }

  private static String percent(double share) {
    return Figures.format("%.1f %%", 100 * share);
  }
}
