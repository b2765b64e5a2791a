package dev.muster.benchmarks.command;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Python;
import dev.muster.benchmarks.overhead.CalmRun;
import dev.muster.cli.UserError;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.function.Function;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code muster bench background}. */
@Command(
    name = "background",
    description =
        "Measure the CPU time that master, agent and command take on each node of a named run in"
            + " which nothing fails.",
    footer = {
      "",
      "The nodes are Linux namespaces (needs root). Their ranks sleep through most of each step.",
      "",
      "Examples:",
      "  muster bench background",
      "  muster bench background --nodes 4 --minutes 30"
    })
final class BackgroundCommand extends BenchmarkCommand {
  @Mixin private LauncherOptions launchers;

  @Option(names = "--nodes", paramLabel = "N", description = "Nodes of the run. Default: 1.")
  private int nodes = 1;

  @Option(names = "--minutes", paramLabel = "N", description = "How long it trains. Default: 10.")
  private int minutes = 10;

  @Override
  protected boolean measure() throws IOException, InterruptedException {
    if (nodes < 1 || nodes > TestHosts.COUNT_MAX || minutes < 1) {
      throw UserError.usage(
          "--nodes must be 1 to " + TestHosts.COUNT_MAX + ", and --minutes at least 1");
    }
    Namespaces.require();
    var version = Python.torchVersion(launchers.python());
    sayHeading();
    say("PyTorch " + version + "; percent of a core on each node");
    try (var run = new CalmRun(nodes, launchers.python(), launchers.muster(), scratch())) {
      run.awaitTraining();
      var names = run.cpuSeconds().keySet();
      say(row("minute", names, node -> node + (run.hasMaster(node) ? ", master" : "")));
      for (int minute = 1; minute <= minutes; minute++) {
        if (!measureMinute(run, minute)) {
          say("the run was disturbed: " + run.progress().detail());
          return false;
        }
      }
      return true;
    }
  }

  /** Returns whether the same group has trained all the while. */
  private boolean measureMinute(CalmRun run, int minute) throws IOException, InterruptedException {
    final var began = run.progress();
    var before = run.cpuSeconds();
    long beganNs = System.nanoTime();
    Thread.sleep(Duration.ofMinutes(1));
    var after = run.cpuSeconds();
    double toPercent = 1e11 / (System.nanoTime() - beganNs);
    say(
        row(
            "" + minute,
            after.keySet(),
            node -> format("%.2f", toPercent * (after.get(node) - before.get(node)))));
    var now = run.progress();
    return now.state() == RunState.RUNNING
        && now.generation() == began.generation()
        && now.step() > began.step();
  }

  private static String row(String first, Collection<String> names, Function<String, String> cell) {
    return names.stream()
        .map(node -> "%12s".formatted(cell.apply(node)))
        .collect(Collectors.joining("", "%6s".formatted(first), ""));
  }
}
