package dev.muster.benchmarks.command;

import dev.muster.benchmarks.torchrun.ExactScript;
import dev.muster.benchmarks.torchrun.MeshScript;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import dev.muster.protocol.Median;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench script-kills}. */
@Command(
    name = "script-kills",
    description =
        "Kill ranks of a PyTorch script that uses muster.elastic: rank 0 repeatedly,"
            + " then random ranks, and all ranks at every fifth kill. The final parameters"
            + " must match an undisturbed run bit for bit, with each sample used once.",
    footer = {
      "",
      "Needs a Python with PyTorch, such as Debian's python3-torch.",
      "",
      "Examples:",
      "  muster bench script-kills --python /usr/bin/python3 --kills 50",
      "  muster bench script-kills --python venv/bin/python --mesh hsdp,pp,moe"
    })
final class ScriptKillsCommand implements Callable<Integer> {
  private static final int STEPS_PER_KILL = 80;
  private static final double PAUSE_SECONDS = 0.01;

  /** Relative: processes of another age may add in another order. */
  private static final double SAME = 1e-6;

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(names = "--kills", paramLabel = "N", description = "Default: 50.")
  private int kills = 50;

  @Option(
      names = "--ranks",
      paramLabel = "N",
      description =
          "Number of ranks. Default: 2. With more, DDP's summation order depends on"
              + " the age of the process, which changes the last bits.")
  private int ranks = 2;

  @Option(
      names = "--seed",
      paramLabel = "K",
      description = "Seed for choosing the ranks to kill. Default: 1.")
  private long seed = 1;

  @Option(names = "--python", paramLabel = "PROGRAM", description = "Default: python3.")
  private String python = "python3";

  @Option(
      names = "--mesh",
      paramLabel = "hsdp|tp-fsdp|pp|moe",
      split = ",",
      description =
          "Instead, train a model on four ranks in this mesh and compare with DDP."
              + " Kills a random rank each time, and finally all ranks that hold one shard."
              + " Needs PyTorch 2.6 or newer.")
  private List<String> meshes = List.of();

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Override
  public Integer call() throws IOException {
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    try {
      return meshes.isEmpty() ? compare(file) : layouts(file);
    } catch (IOException e) {
      throw UserError.failed(e.getMessage());
    }
  }

  private int layouts(ResultFile file) throws IOException {
    var all = new ArrayList<>(meshes);
    all.addFirst(MeshScript.DDP);
    double ddpMs = 0;
    boolean good = true;
    try (var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")))) {
      var script = new MeshScript(python, scratch.path().toAbsolutePath(), kills, seed, file::say);
      for (var layout : all) {
        var outcome = script.play(layout);
        ddpMs = layout.equals(MeshScript.DDP) ? outcome.medianMs() : ddpMs;
        var flaws = shortcomings(layout, outcome);
        good &= flaws.isEmpty();
        file.say(
            "%-8s %d kills, median %.0f ms, %.1f times that of DDP, at most %d steps redone;"
                    .formatted(
                        layout,
                        kills,
                        outcome.medianMs(),
                        outcome.medianMs() / ddpMs,
                        outcome.redone())
                + " all holders of a part at once: %.0f ms, %d redone; parameters differ by %.1e%s"
                    .formatted(
                        outcome.last().totalMs(),
                        outcome.last().stepsRedone(),
                        outcome.difference(),
                        flaws));
      }
    }
    file.keep(results);
    return good ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  /** In words; empty: it is as it should be. */
  private static String shortcomings(String layout, MeshScript.Outcome outcome) {
    var found = new StringBuilder();
    if (outcome.others() != 0) {
      found.append("; RANKS LOST THAT NOBODY KILLED: ").append(outcome.others());
    }
    if (MeshScript.hasReplicas(layout) && outcome.redone() > 1) {
      found.append("; STEPS LOST THOUGH A REPLICA LIVED");
    }
    // DDP adds in an order that depends on the age of a process; over thousands of steps it shows
    if (!layout.equals(MeshScript.DDP) && outcome.difference() > SAME) {
      found.append("; PARAMETERS DIFFER");
    }
    return found.toString();
  }

  private int compare(ResultFile file) throws IOException {
    var undisturbed = run("undisturbed", 0, file);
    var killed = run("killed", kills, file);
    boolean same = killed.parametersDigest().equals(undisturbed.parametersDigest());
    boolean good = same && killed.samples().exactlyOnce() && killed.exitCode() == 0;
    file.say("parameters " + (same ? "have the same bits" : "DIFFER"));
    file.keep(results);
    return good ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  private Result run(String name, int deaths, ResultFile file) throws IOException {
    long steps = (long) kills * STEPS_PER_KILL;
    var random = new Random(seed);
    try (var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")));
        var script =
            ExactScript.start(
                python,
                scratch.path().toAbsolutePath().resolve(name),
                ranks,
                steps,
                deaths == 0 ? 0 : PAUSE_SECONDS)) {
      for (int death = 0; death < deaths; death++) {
        var victims = victims(death, random);
        file.say("  step %d: ranks %s".formatted(script.kill(victims), victims));
      }
      var result = script.result();
      file.say(line(name, result));
      return result;
    }
  }

  private List<Integer> victims(int death, Random random) {
    if (death % 5 == 4 && death >= kills / 5) {
      return IntStream.range(0, ranks).boxed().toList();
    }
    return List.of(death < kills / 5 ? 0 : random.nextInt(ranks));
  }

  private static String line(String name, Result result) {
    var times = result.recoveries().stream().mapToDouble(Recovery::totalMs).toArray();
    return String.format(
        Locale.ROOT,
        "%s: %s, %d steps, %d recoveries, median %.0f ms, digest %s, samples each used once: %b",
        name,
        result.state(),
        result.steps(),
        times.length,
        times.length == 0 ? 0 : Median.upper(times),
        result.parametersDigest(),
        result.samples().exactlyOnce());
  }
}
