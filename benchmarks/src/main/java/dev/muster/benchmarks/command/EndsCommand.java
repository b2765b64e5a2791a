package dev.muster.benchmarks.command;

import dev.muster.benchmarks.ends.Ends;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench ends}. */
@Command(
    name = "ends",
    description =
        "Stop runs at random moments (Ctrl-C, SIGTERM to one process or all,"
            + " timeout, muster stop, a full disk) and resume them; no committed step may"
            + " be lost.",
    footer = {
      "",
      "The full-disk case needs permission to mount a file system and is skipped otherwise.",
      "",
      "Examples:",
      "  muster bench ends --python /usr/bin/python3",
      "  muster bench ends --ends 8 --seed 3"
    })
final class EndsCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(names = "--ends", paramLabel = "N", description = "Default: 100.")
  private int ends = 100;

  @Option(
      names = "--seed",
      paramLabel = "K",
      description = "Seed for how and when runs are stopped. Default: 1.")
  private long seed = 1;

  @Option(
      names = "--python",
      paramLabel = "PROGRAM",
      description = "A Python with PyTorch, to test scripts as well. Default: only Java trainers.")
  private String python = "";

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Override
  public Integer call() throws IOException, InterruptedException {
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    int lost = new Ends(seed, python, file::say).play(ends);
    file.keep(results);
    return lost == 0 ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }
}
