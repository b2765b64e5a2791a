package dev.muster.benchmarks.command;

import dev.muster.benchmarks.gpu.GpuBench;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import dev.muster.cli.process.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench gpu}. */
@Command(
    name = "gpu",
    description =
        "Test on one GPU: kill ranks that train a GPT in bf16, snapshot GPU memory,"
            + " and abort and re-form groups. Takes at most eight minutes.",
    footer = {
      "",
      "Needs an NVIDIA GPU and a Python with a CUDA build of PyTorch, nothing else. Without a GPU"
          + " the",
      "same tests run on the CPU, and the output notes that.",
      "",
      "Examples:",
      "  muster bench gpu",
      "  muster bench gpu --python ~/venv/bin/python --results ."
    })
final class GpuCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--python",
      paramLabel = "PROGRAM",
      description = "Python interpreter. Default: the one muster run uses.")
  private String python;

  @Option(
      names = "--ranks",
      paramLabel = "N",
      description = "Ranks on the GPU, at least 2. Default: 2.")
  private int ranks = 2;

  @Option(names = "--kills", paramLabel = "N", description = "Kills per backend. Default: 4.")
  private int kills = 4;

  @Option(
      names = "--mib",
      paramLabel = "M",
      description = "State in a snapshot. Default: 2048 on a GPU, else 64.")
  private int mib;

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Where the result file goes. Default: this folder.")
  private Path results = Path.of("");

  @Override
  public Integer call() throws IOException {
    if (ranks < 2 || kills < 1) {
      throw UserError.usage("expected at least 2 ranks and 1 kill: " + ranks + ", " + kills);
    }
    var program =
        Optional.ofNullable(python)
            .or(() -> Optional.ofNullable(System.getenv("PYTHON_EXEC")))
            .or(() -> Optional.ofNullable(System.getenv("MUSTER_INTERPRETER")))
            .orElse("python3");
    if (Programs.output(
            List.of(program, "-c", "from importlib.util import find_spec as f; f('torch').name"))
        .isEmpty()) {
      throw UserError.usage(
          "this Python has no PyTorch: " + program + "; name one that has, with --python");
    }
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    boolean good;
    try (var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")))) {
      var plan = new GpuBench.Plan(program, ranks, kills, mib);
      good = new GpuBench(plan, scratch.path().toAbsolutePath(), file::say).measure();
    }
    file.keep(results);
    return good ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }
}
