package dev.muster.benchmarks.command;

import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.cli.SimulatedLogs;
import dev.muster.cli.UserError;
import dev.muster.cli.Version;
import dev.muster.cli.process.Interrupts;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.job.ShellLine;
import dev.muster.simulator.data.MembershipHistory;
import dev.muster.simulator.drill.BothWays;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.DrillRun;
import dev.muster.simulator.drill.RandomCheckpoints;
import dev.muster.simulator.drill.RandomDeclaredCheckpoints;
import dev.muster.simulator.drill.RandomDrill;
import dev.muster.simulator.drill.RandomLayouts;
import dev.muster.simulator.drill.RandomMasters;
import dev.muster.simulator.drill.RandomScript;
import dev.muster.simulator.drill.Verdict;
import dev.muster.simulator.fault.Plan;
import dev.muster.simulator.shrink.DrillWriter;
import dev.muster.simulator.shrink.Shrinker;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench seeds}. */
@Command(
    name = "seeds",
    description = "Run random drills until the time is up or you press Ctrl-C.",
    footer = {
      "",
      "Each seed draws its own fleet, job, policy, faults and buggify points; its",
      "last minutes are without faults, and the healthy part must keep training."
          + " Exit code 0 when no",
      "invariant broke, 1 otherwise.",
      "",
      "Examples:",
      "  muster bench seeds --hours 8",
      "  muster bench seeds --checkpoints --count 10000        small fleets that save their state",
      "  muster bench seeds --scripts --count 10000            scripts that resume from memory",
      "  muster bench seeds --layouts --count 10000            model-parallel jobs",
      "  muster bench seeds --masters --count 10000            replicated masters that fail",
      "  muster bench seeds --declared --count 10000           declared checkpoints, cut short",
      "  muster bench seeds --samples --count 1000             and which samples they use",
      "  muster bench seeds --both-ways --count 500            with and without fast-forward",
      "  muster bench seeds --from 4711 --count 1 --verbose    one seed again, with its drill"
    })
final class SeedsCommand extends BenchmarkCommand {
  private static final double HOUR_NS = 3600e9;
  private static final long PROGRESS_NS = 60_000_000_000L;
  private static final long SEED_NS_MAX = 600_000_000_000L;
  private static final long POLL_NS = 2_000_000L;

  @Option(names = "--hours", paramLabel = "H", description = "Duration. Default: 1.")
  private double hours = 1;

  @Option(names = "--from", paramLabel = "SEED", description = "First seed. Default: 1.")
  private long from = 1;

  @Option(
      names = "--count",
      paramLabel = "N",
      description = "Maximum number of seeds. Default: no limit.")
  private long count = Long.MAX_VALUE;

  @Option(
      names = "--checkpoints",
      description =
          "Simulate checkpointing jobs on small fleets, where every holder of the"
              + " state can die.")
  private boolean checkpoints;

  @Option(
      names = "--scripts",
      description =
          "Simulate scripts that resume from memory and meet ordinary mishaps, such as an error in"
              + " a load, an edit or an absent storage.")
  private boolean scripts;

  @Option(
      names = "--layouts",
      description =
          "Simulate checkpointing model-parallel jobs that switch layout when workers"
              + " are lost.")
  private boolean layouts;

  @Option(
      names = "--masters",
      description =
          "Simulate 1, 3 or 5 replicated masters whose processes, disks, hosts and"
              + " links fail.")
  private boolean masters;

  @Option(
      names = "--declared",
      description =
          "Simulate jobs with modelled checkpoints that lose one worker after another."
              + " Can be combined with --both-ways.")
  private boolean declared;

  @Option(
      names = "--samples",
      description =
          "Simulate checkpointing jobs whose workers join and leave, and check that"
              + " each sample is used once per epoch, in the order given by seed and journal.")
  private boolean samples;

  @Option(
      names = "--both-ways",
      description =
          "Run each seed with and without fast-forwarding of quiescent heartbeats and"
              + " checks, and verify that the master's events (to the nanosecond) and the"
              + " workers' histories match.")
  private boolean bothWays;

  @Option(
      names = "--shrink",
      description =
          "For each failing seed, print a minimal drill that reproduces the failure."
              + " Not with --samples, --scripts or --both-ways.")
  private boolean shrink;

  @Option(names = "--verbose", description = "Print each drill and its injected faults.")
  private boolean verbose;

  private long startNs;
  private long played;
  private volatile long failed;
  private volatile String sums = "";
  private long lines; // told and compared; of the player's thread
  private MembershipHistory.Sum histories = MembershipHistory.Sum.NONE; // of the player's thread
  private final Map<Integer, Long> exitCodes = new ConcurrentSkipListMap<>(); // likewise
  private final Map<Buggify, Long> taken = new ConcurrentSkipListMap<>(); // of the player's thread

  @Override
  protected boolean measure() throws InterruptedException {
    if (Stream.of(samples, checkpoints, scripts, layouts, masters, bothWays)
            .filter(mode -> mode)
            .count()
        > 1) {
      throw UserError.usage(
          "--samples, --checkpoints, --scripts, --layouts, --masters, --both-ways: give one of"
              + " them");
    }
    if (declared && (samples || checkpoints || scripts || layouts || masters)) {
      throw UserError.usage("--declared goes with --both-ways only");
    }
    if (shrink && (samples || scripts || bothWays)) {
      throw UserError.usage("--shrink does not go with --samples, --scripts or --both-ways");
    }
    sayHeading();
    SimulatedLogs.silence();
    var interrupts = Interrupts.install();
    startNs = System.nanoTime();
    long toldNs = startNs;
    boolean stopped = false;
    while (!stopped && played < count && hoursSo() < hours) {
      stopped = watch(from + played, interrupts);
      if (System.nanoTime() - toldNs > PROGRESS_NS) {
        toldNs = System.nanoTime();
        summary("so far");
      }
    }
    summary(stopped ? "stopped" : "done");
    taken.forEach((point, times) -> say("taken " + point.text() + " x " + times));
    return failed == 0;
  }

  /** Plays a seed on a thread of its own, so that one without an end is told; true: stop now. */
  private boolean watch(long seed, Interrupts interrupts) throws InterruptedException {
    var player = Thread.ofPlatform().daemon().start(() -> play(seed));
    long deadlineNs = System.nanoTime() + SEED_NS_MAX;
    while (player.isAlive()) {
      if (interrupts.await(POLL_NS) != 0) {
        return true; // this seed does not count
      }
      if (System.nanoTime() > deadlineNs) {
        failure(seed, "has not ended after ten minutes; nothing further is played");
        return true;
      }
    }
    played++;
    return interrupts.await(0) != 0;
  }

  private double hoursSo() {
    return (System.nanoTime() - startNs) / HOUR_NS;
  }

  private void play(long seed) {
    if (verbose && !scripts) {
      text(seed).lines().forEach(this::say);
    }
    try {
      if (samples) {
        playSamples(seed);
        return;
      }
      if (scripts) {
        playScript(seed);
        return;
      }
      if (bothWays) {
        playBothWays(seed);
        return;
      }
      var drill = DrillReader.parse(text(seed));
      var outcome = DrillRun.play(drill, seed);
      if (verbose) {
        outcome.told().forEach(this::say);
        outcome.buggified().forEach((point, times) -> say(point.text() + " x " + times));
        say("trace %016x goodput %.4f", outcome.traceHash(), outcome.goodput());
      }
      outcome.buggified().forEach((point, times) -> taken.merge(point, times, Long::sum));
      var verdict = Verdict.of(drill, outcome);
      if (verdict.violated()) {
        failure(seed, verdict.broken().getFirst());
        if (shrink) {
          var shrunk = Shrinker.shrink(drill, outcome);
          say(DrillWriter.text(shrunk, drill.name(), verdict.broken().getFirst()));
        }
      }
    } catch (RuntimeException e) { // a core that throws is a finding like any other
      if (verbose) {
        e.printStackTrace(errors());
      }
      failure(seed, e.toString());
    }
  }

  private void playSamples(long seed) {
    var history = MembershipHistory.of(seed);
    if (verbose) {
      say(history.text());
    }
    histories = histories.plus(history);
    sums = histories.text();
    if (!history.findings().isEmpty()) {
      failure(seed, history.findings().getFirst());
    }
  }

  private void playScript(long seed) {
    var drill = RandomScript.play(seed, verbose ? line -> say("%s", line) : _ -> {});
    if (drill.violations().isEmpty()) {
      exitCodes.merge(drill.result().exitCode(), 1L, Long::sum);
      sums = "runs by exit code: " + exitCodes;
    } else {
      failure(seed, drill.violations().getFirst());
    }
  }

  private void playBothWays(long seed) {
    var told = BothWays.of(DrillReader.parse(text(seed)), seed);
    if (verbose) {
      told.played().forEach(this::say);
    }
    lines += told.played().size();
    sums =
        "lines of what the master told and where workers went, the same both ways unless a seed"
            + " failed: "
            + lines;
    if (!told.same()) {
      failure(seed, told.difference());
    }
  }

  private String text(long seed) {
    if (samples) {
      return MembershipHistory.drill(seed);
    }
    if (declared) {
      return RandomDeclaredCheckpoints.text(seed);
    }
    if (masters) {
      return RandomMasters.text(seed);
    }
    if (layouts) {
      return RandomLayouts.text(seed);
    }
    return checkpoints ? RandomCheckpoints.text(seed) : RandomDrill.text(seed);
  }

  private void failure(long seed, String what) {
    failed++;
    say("seed " + seed + ": " + what);
    say(
        "replay: %s %s--from %d --count 1 --verbose   # build %s, format %d",
        ShellLine.muster("bench", "seeds"), mode(), seed, Version.text(), Plan.FORMAT);
  }

  private String mode() {
    if (samples) {
      return "--samples ";
    }
    if (bothWays || declared) {
      return (declared ? "--declared " : "") + (bothWays ? "--both-ways " : "");
    }
    if (masters) {
      return "--masters ";
    }
    if (layouts) {
      return "--layouts ";
    }
    return scripts ? "--scripts " : checkpoints ? "--checkpoints " : "";
  }

  private void summary(String word) {
    say(
        "%s: seeds=%d failed=%d in %.2f h, %.0f seeds/h; next seed %d",
        word, played, failed, hoursSo(), played / Math.max(hoursSo(), 1e-9), from + played);
    if (!sums.isEmpty()) {
      say(sums);
    }
  }
}
