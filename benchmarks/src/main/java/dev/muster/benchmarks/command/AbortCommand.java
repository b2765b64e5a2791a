package dev.muster.benchmarks.command;

import dev.muster.benchmarks.abort.AbortBench;
import dev.muster.benchmarks.abort.AbortReport;
import dev.muster.benchmarks.abort.KillCampaign;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench abort}. */
@Command(
    name = "abort",
    description =
        "Measure how fast a group aborts and re-forms while ranks are in collective calls.",
    footer = {
      "",
      "Without --kills: ranks wait in every kind of call until the group is aborted, by its monitor"
          + " and by",
      "a peer, at 2 ranks and at 4 times the cores; groups of 64 ranks are"
          + " rebuilt; open resources are",
      "counted before and after. With --kills: a process is killed at a random moment of random"
          + " calls.",
      "",
      "Examples:",
      "  muster bench abort",
      "  muster bench abort --kills 1000"
    })
final class AbortCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--rounds",
      paramLabel = "N",
      description = "Number of groups to form. Default: 1000.")
  private int rounds = 1000;

  @Option(
      names = "--first-rounds",
      paramLabel = "N",
      description = "Warm-up rounds, reported separately. Default: 3000.")
  private int firstRounds = 3000;

  @Option(names = "--kills", paramLabel = "N", description = "Kill this many ranks instead.")
  private int kills;

  @Option(
      names = "--ranks",
      paramLabel = "N",
      description = "With --kills: number of ranks. Default: 3.")
  private int ranks = 3;

  @Option(
      names = "--bound-ms",
      paramLabel = "MS",
      description = "With --kills: fail if a survivor takes longer to return. Default: 1000.")
  private long boundMs = 1000;

  @Option(names = "--seed", paramLabel = "K", description = "Default: 1.")
  private long seed = 1;

  @Option(
      names = "--folder",
      paramLabel = "DIR",
      description = "Folder for shared memory segments. Default: /dev/shm.")
  private Path folder = Path.of("/dev/shm");

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (rounds < 1 || firstRounds < 0 || kills < 0 || ranks < 2) {
      throw UserError.usage("needed are a round and 2 ranks");
    }
    Machine.lines().forEach(this::say);
    say("command: " + command());
    try {
      return kills > 0 ? kill() : measure();
    } catch (IOException e) {
      throw UserError.failed(e.getMessage());
    }
  }

  private String command() {
    return ShellLine.muster(spec.root().commandLine().getParseResult().originalArgs().toArray());
  }

  private int measure() throws IOException, InterruptedException {
    int cores = Runtime.getRuntime().availableProcessors();
    AbortReport.machine().forEach(this::say);
    boolean clean = measure("ranks <= cores", 2, 2, 1);
    clean &= measure("ranks > cores", 4 * cores, 4, 10);
    clean &= measure("64 ranks", 64, 4, 32);
    return clean ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  /**
   * @param slower a round takes so many times as long, and has as many more ranks that return
   */
  private boolean measure(String what, int ranks, int processes, int slower) throws IOException {
    var plan =
        new AbortBench.Plan(
            ranks, processes, firstRounds / slower, Math.ceilDiv(rounds, slower), seed);
    try (var bench = new AbortBench(plan, folder)) {
      var result = bench.run();
      AbortReport.lines(what, plan, result).forEach(this::say);
      return AbortReport.leaks(result).isEmpty();
    }
  }

  private int kill() throws IOException {
    var plan = new KillCampaign.Plan(kills, ranks, seed, boundMs * 1_000_000);
    say("replay: " + KillCampaign.replay(plan));
    try (var campaign = new KillCampaign(plan, folder)) {
      var result = campaign.run();
      AbortReport.lines(result).forEach(this::say);
      boolean clean = result.faults().isEmpty() && result.left().isEmpty();
      return clean ? ExitCodes.SUCCESS : ExitCodes.FAILED;
    }
  }

  private void say(String line) {
    spec.commandLine().getOut().println(line);
    spec.commandLine().getOut().flush();
  }
}
