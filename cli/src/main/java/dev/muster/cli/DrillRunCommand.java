package dev.muster.cli;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.muster.cli.console.Screen;
import dev.muster.cli.console.SeedsLine;
import dev.muster.master.page.Percentiles;
import dev.muster.master.page.Words;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.job.UserText;
import dev.muster.simulator.cluster.ClusterListener;
import dev.muster.simulator.drill.Catalogue;
import dev.muster.simulator.drill.Drill;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.DrillRun;
import dev.muster.simulator.drill.DrillValues;
import dev.muster.simulator.drill.HostKind;
import dev.muster.simulator.drill.Outcome;
import dev.muster.simulator.drill.Seeds;
import dev.muster.simulator.drill.Status;
import dev.muster.simulator.drill.Verdict;
import dev.muster.simulator.fault.Fault;
import dev.muster.simulator.fault.Plan;
import dev.muster.simulator.fault.PlanFile;
import dev.muster.simulator.gang.GangDrill;
import dev.muster.simulator.gang.GangDrills;
import dev.muster.simulator.hocon.DrillException;
import dev.muster.simulator.report.DrillReport;
import dev.muster.simulator.report.Judged;
import dev.muster.simulator.report.VerdictSentence;
import dev.muster.simulator.report.WorstSeedHistory;
import dev.muster.simulator.shrink.DrillWriter;
import dev.muster.simulator.shrink.Shrinker;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster drill run}. */
@Command(
    name = "run",
    description = "Run a drill with one or more seeds and check its expectations.",
    footer = {
      "",
      "Exit codes: 0 met, 1 violated, 2 undecided, 3 error in the drill file, a"
          + " flag, or the simulation of a seed.",
      "",
      "Examples:",
      "  muster drill run nodes --seeds 1..20",
      "  muster drill run nodes --json | jq .verdict",
      "  muster drill run nodes --seeds 7 --dry-run      # list the faults it would inject",
      "  muster drill run nodes --seeds 7 --save-plan plan.jsonl",
      "  muster drill run nodes --plan plan.jsonl        # replay exactly those faults",
      "  muster drill run local-crashes --in local       # compare real processes"
          + " with the prediction"
    })
final class DrillRunCommand implements Callable<Integer> {
  private static final int UNDECIDED = 2;
  private static final int SHOWN_MAX = 200;

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(
      paramLabel = "DRILL",
      description = "A name from 'muster drill list', or a drill file.")
  private String name;

  @Option(
      names = "--seeds",
      paramLabel = "A..B",
      description = "One seed or a range. Default: the drill's seeds.")
  private String seeds;

  @Option(
      names = "--plan",
      paramLabel = "FILE",
      description = "Inject the faults of this saved plan.")
  private Path plan;

  @Option(
      names = "--save-plan",
      paramLabel = "FILE",
      description = "Save the faults injected in the last seed, for replay with --plan.")
  private Path savePlan;

  @Option(
      names = "--host",
      paramLabel = "core|actors",
      description =
          "Run the decision logic as bare cores, or in the production actors in"
              + " virtual time. Both give the same history; actors are slower. Default: core.")
  private String host = "core";

  @Mixin private LocalOptions local;

  @Option(
      names = "--out",
      paramLabel = "DIR",
      description =
          "Folder for the report and, with --in local, all other files. Default: a new"
              + " folder in drills/ (with --in local, in runs/).")
  private Path outFolder;

  @Option(
      names = "--parallel",
      paramLabel = "N",
      description = "Number of seeds to run at once. Default: the number of cores.")
  private int parallel = Runtime.getRuntime().availableProcessors();

  @Option(names = "--dry-run", description = "Print the drill and its fault plan, then exit.")
  private boolean dryRun;

  @Option(
      names = "--shrink",
      description =
          "Minimize the fault plan of the first failing seed and write it as a drill file.")
  private boolean shrink;

  @Option(names = "--verbose", description = "Print the injected faults.")
  private boolean verbose;

  @Option(
      names = DrillJson.FLAG,
      description =
          "Print the result or the error as one JSON object. All other output goes to stderr.")
  private boolean json;

  @Override
  public Integer call() throws Exception {
    try {
      return run();
    } catch (Exception error) {
      if (json) {
        print(DrillJson.error(error));
      }
      throw error;
    }
  }

  private void print(ObjectNode result) {
    DrillJson.print(result, spec.commandLine().getOut());
  }

  private int run() throws InterruptedException {
    if (parallel < 1) {
      throw UserError.broken("expected at least 1: --parallel " + parallel);
    }
    SimulatedLogs.silence();
    var out = json ? spec.commandLine().getErr() : spec.commandLine().getOut();
    try {
      var gangs = GangDrills.find(name);
      if (gangs.isPresent()) {
        return gangs(gangs.get(), out);
      }
      var drill =
          Files.exists(Path.of(name))
              ? DrillReader.read(Path.of(name).toFile())
              : Catalogue.drill(name);
      var plans = plans(drill);
      var kind = kind();
      boolean onRealProcesses = local.asked() && !dryRun; // all that may be wrong was looked at
      header(drill, out);
      if (onRealProcesses) {
        var folder = local.play(drill, plans.getFirst().seed(), outFolder, out);
        if (json) {
          print(DrillJson.local(folder));
        }
        return ExitCodes.SUCCESS;
      }
      return dryRun ? show(drill, plans, out) : play(drill, plans, kind, out);
    } catch (DrillException | IOException | UserText.UnreadableException e) {
      throw UserError.broken(String.valueOf(e.getMessage()));
    }
  }

  private int gangs(GangDrill drill, PrintWriter out) {
    if (plan != null || savePlan != null || shrink || local.asked() || !host.equals("core")) {
      throw UserError.broken(
          "a gang drill accepts only --seeds and --dry-run: its faults are set in its file");
    }
    var play = new GangDrillRunner(drill, out);
    if (dryRun) {
      play.header();
      if (json) {
        print(DrillJson.plans(drill.name(), List.of()));
      }
      return ExitCodes.SUCCESS;
    }
    var outcomes = play.play(seeds(drill.seeds()));
    if (json) {
      print(DrillJson.gangs(drill, outcomes));
    }
    return outcomes.stream().allMatch(outcome -> outcome.unmet(drill.expect()).isEmpty())
        ? ExitCodes.SUCCESS
        : ExitCodes.FAILED;
  }

  private static void header(Drill drill, PrintWriter out) {
    out.printf(
        "drill    %s: %s x %s, %s (at least %d) + %s, for %s%n",
        drill.name(),
        Words.plural(drill.nodes(), "node"),
        Words.plural(drill.slots(), "slot"),
        Words.plural(drill.workers(), "worker"),
        drill.minWorkers(),
        Words.plural(drill.spares(), "warm spare"),
        Words.duration(drill.horizonNs()));
    out.println("modelled " + costs(drill));
    drill
        .profile()
        .ifPresent(profile -> {
          out.println("profile  " + profile.name() + ": " + profile.about());
          profile.figures().forEach(figure -> out.println("         " + figure));
        });
    drill.faults().forEach(fault -> out.println("fault    " + fault));
    if (drill.faults().isEmpty() && drill.profile().isEmpty()) {
      out.println("fault    none: nothing will fail");
    }
  }

  /** The report has all of them, with their sources. */
  private static String costs(Drill drill) {
    var costs = drill.costs();
    return "step %s, process start %s, collective initialisation %s, state transfer %s"
        .formatted(
            Words.duration(costs.stepNs()),
            Words.duration(costs.startNs()),
            Words.duration(costs.joinNs(drill.workers())),
            Words.duration(costs.restoreNs()));
  }

  /** One for each seed. */
  private List<Plan> plans(Drill drill) throws IOException {
    if (plan != null) {
      return List.of(PlanFile.read(plan));
    }
    return seeds(drill.seeds()).stream().map(drill::plan).toList();
  }

  private List<Long> seeds(List<Long> otherwise) {
    return seeds == null
        ? otherwise
        : DrillValues.seeds(seeds)
            .orElseThrow(() ->
                UserError.broken(
                    "not a seed or a range of seeds: --seeds " + seeds + "; write 7 or 1..20"));
  }

  private int show(Drill drill, List<Plan> plans, PrintWriter out) {
    if (json) {
      print(DrillJson.plans(drill.name(), plans));
      return ExitCodes.SUCCESS;
    }
    for (var each : plans) {
      out.printf(
          "plan     seed %d: %s%s%n",
          each.seed(), Words.plural(each.faults().size(), "fault"), each.rareWays());
      each.faults().stream().limit(SHOWN_MAX).forEach(fault -> out.println(line(fault)));
      if (each.faults().size() > SHOWN_MAX) {
        out.printf("  ... %d more; --save-plan writes all%n", each.faults().size() - SHOWN_MAX);
      }
    }
    return ExitCodes.SUCCESS;
  }

  private static String line(Fault fault) {
    return String.format(Locale.ROOT, "%14.3f s  %s", fault.atNs() / 1e9, fault);
  }

  private int play(Drill drill, List<Plan> plans, HostKind kind, PrintWriter out)
      throws IOException {
    out.printf(
        "%8s %9s %8s %11s %10s %10s  %s%n",
        "seed", "goodput", "steps", "generations", "recoveries", "p50 ms", "trace");
    var history = new WorstSeedHistory(drill.nodes());
    var seeds =
        playAll(
            drill,
            plans,
            each -> history.record(listener -> played(drill, each, kind, listener)),
            judged -> {
              history.ended(judged);
              row(judged.outcome(), out);
            });
    var notMet = seeds.stream().filter(judged -> judged.status() != Status.MET).toList();
    notMet.forEach(judged -> explain(drill, judged.outcome(), out));
    if (savePlan != null) {
      PlanFile.write(seeds.getLast().outcome().played(), savePlan);
    }
    var failing = notMet.stream().filter(j -> j.status() == Status.VIOLATED).findFirst();
    Optional<Path> shrunk =
        shrink && failing.isPresent()
            ? Optional.of(shrink(drill, failing.get().outcome(), out))
            : Optional.empty();
    var others = others(drill, plans, kind, out);
    return report(
        drill,
        DrillResults.report(drill, about(), replay("{seed}"), seeds, others, history.worst()),
        shrunk,
        out);
  }

  private List<Judged> playAll(
      Drill drill, List<Plan> plans, Function<Plan, Outcome> player, Consumer<Judged> shown) {
    var screen = json ? new Screen(System.err, 0) : Screen.standard();
    long startNs = System.nanoTime();
    var judged = new ArrayList<Judged>();
    var bad = new AtomicInteger();
    screen.live(SeedsLine.text(0, plans.size(), 0, 0));
    Seeds.play(
        plans,
        parallel,
        player,
        outcome -> {
          var one = Judged.of(drill, outcome);
          judged.add(one);
          int notMet = one.status() == Status.MET ? bad.get() : bad.incrementAndGet();
          screen.erase();
          shown.accept(one);
          double elapsed = (System.nanoTime() - startNs) / 1e9;
          screen.live(SeedsLine.text(judged.size(), plans.size(), notMet, elapsed));
        });
    screen.erase();
    return judged;
  }

  private Outcome played(Drill drill, Plan each, HostKind kind, ClusterListener... others) {
    return plan == null
        ? DrillRun.play(drill, each.seed(), kind, others)
        : DrillRun.replay(drill, each, kind, others);
  }

  private int report(Drill drill, DrillReport report, Optional<Path> shrunk, PrintWriter out)
      throws IOException {
    var folder = outFolder == null ? DrillResults.fresh(drill, Instant.now()) : outFolder;
    DrillResults.write(report, folder);
    out.println(VerdictSentence.of(report));
    out.println("report: " + folder.resolve("report.html"));
    if (json) {
      print(DrillJson.verdict(folder, shrunk));
    }
    return switch (report.status()) {
      case MET -> ExitCodes.SUCCESS;
      case VIOLATED -> ExitCodes.FAILED;
      case UNDECIDED -> UNDECIDED;
    };
  }

  private String about() {
    var file = Path.of(name);
    return Catalogue.about(Files.exists(file) ? UserText.read(file) : Catalogue.text(name));
  }

  private List<Judged> others(Drill drill, List<Plan> plans, HostKind kind, PrintWriter out) {
    var other = drill.withOther();
    if (other.isEmpty()) {
      return List.of();
    }
    out.println("the same seeds with policy B:");
    return playAll(
        other.get(),
        plans,
        each -> played(other.get(), each, kind),
        judged -> row(judged.outcome(), out));
  }

  private HostKind kind() {
    try {
      return HostKind.named(host);
    } catch (DrillException e) {
      throw UserError.broken(e.getMessage());
    }
  }

  private void row(Outcome outcome, PrintWriter out) {
    var totals = new Percentiles(outcome.recoveries().stream().mapToDouble(r -> r.totalMs()));
    out.printf(
        Locale.ROOT,
        "%8d %9.4f %8d %11d %10d %10s  %016x%n",
        outcome.seed(),
        outcome.goodput(),
        outcome.steps(),
        outcome.generations(),
        totals.count(),
        totals.count() == 0 ? "-" : String.format(Locale.ROOT, "%.1f", totals.at(50)),
        outcome.traceHash());
    if (verbose) {
      outcome.told().forEach(line -> out.println("         " + line));
      outcome
          .buggified()
          .forEach((point, times) -> out.println("         " + point.text() + " x " + times));
    }
    out.flush();
  }

  private void explain(Drill drill, Outcome outcome, PrintWriter out) {
    var verdict = Verdict.of(drill, outcome);
    verdict.broken().forEach(text -> out.println("seed " + outcome.seed() + ": " + text));
    verdict.open().forEach(text -> out.println("seed " + outcome.seed() + ": undecided: " + text));
    out.println(replayLine(outcome));
  }

  private Path shrink(Drill drill, Outcome failing, PrintWriter out) throws IOException {
    var shrunk = Shrinker.shrink(drill, failing);
    String why = Verdict.of(drill, failing).broken().getFirst();
    String small = drill.name() + "-" + failing.seed();
    var file = Path.of(small + ".conf");
    Files.writeString(file, DrillWriter.text(shrunk, small, why));
    out.printf(
        Locale.ROOT,
        "shrunk: %d faults to %d in %d runs, %.3f s of drill; %s%n",
        failing.played().faults().size(),
        shrunk.plan().faults().size(),
        shrunk.runs(),
        shrunk.drill().horizonNs() / 1e9,
        ShellLine.muster("drill", "run", file));
    shrunk.plan().faults().forEach(fault -> out.println(line(fault)));
    return file;
  }

  /** One line that plays the same again; the build and the format say when it no longer would. */
  private String replayLine(Outcome outcome) {
    return "replay: %s   # build %s, format %d%s"
        .formatted(
            replay("" + outcome.seed()), Version.text(), Plan.FORMAT, outcome.played().rareWays());
  }

  private String replay(String seed) {
    String with = plan == null ? "--seeds " + seed : "--plan " + ShellLine.quoted(plan.toString());
    String on = host.equals("core") ? "" : " --host " + host;
    return "%s %s --verbose%s".formatted(ShellLine.muster("drill", "run", name), with, on);
  }
}
