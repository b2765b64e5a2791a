package dev.muster.benchmarks.command;

import dev.muster.benchmarks.plan.MeasuredFineTune;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench memory}. */
@Command(
    name = "memory",
    description =
        "Compare the memory that muster plan predicts for fine-tunes with the peak of PyTorch's"
            + " CUDA allocator on an emulated GPU. Fails beyond 10 %%.",
    footer = {
      "",
      "Needs a clone of the repository in which emulator/install.sh and"
          + " scripts/install-libraries.sh frameworks have run.",
      "",
      "Examples:",
      "  muster bench memory"
    })
final class MemoryCommand implements Callable<Integer> {
  private static final double GIB = 1L << 30;
  private static final double TOLERANCE = 0.10;

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--python",
      paramLabel = "FILE",
      description =
          "Interpreter with the emulator's PyTorch, Transformers and PEFT. Default: the one that"
              + " scripts/install-libraries.sh frameworks installs.")
  private Path python =
      Path.of(System.getProperty("user.home"), ".cache/muster-ci/frameworks/bin/python");

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Override
  public Integer call() throws IOException, InterruptedException {
    Emulator.pyTorch();
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    double worst = 0;
    try (var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")))) {
      var tunes = MeasuredFineTune.all(scratch.path());
      var lines = measure(tunes, scratch.path());
      file.say("an emulated GPU whose kernels compute nothing; " + lines.getFirst());
      file.say("GiB at the peak of two steps; of several GPUs, rank 0 in PyTorch's fake group");
      file.say("");
      file.say("allocated  planned  difference  reserved  fine-tune");
      for (int at = 0; at < tunes.size(); at++) {
        var peaks = lines.get(at + 1).split(" ");
        double allocated = Long.parseLong(peaks[0]) / GIB;
        double planned = tunes.get(at).plannedGib();
        worst = Math.max(worst, Math.abs(planned / allocated - 1));
        file.say(
            String.format(
                Locale.ROOT,
                "%9.3f %8.2f %+9.1f %% %9.2f  %s",
                allocated,
                planned,
                100 * (planned / allocated - 1),
                Long.parseLong(peaks[1]) / GIB,
                tunes.get(at)));
      }
    }
    file.say(String.format(Locale.ROOT, "farthest off: %.1f %%", 100 * worst));
    file.keep(results);
    return worst <= TOLERANCE ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  /** Returns the libraries' versions, and then the allocated and reserved bytes of each. */
  private List<String> measure(List<MeasuredFineTune> tunes, Path folder)
      throws IOException, InterruptedException {
    var command = new ArrayList<String>();
    for (var program : List.of(Emulator.program(), python, MeasuredFineTune.script(folder))) {
      command.add(program.toString());
    }
    tunes.forEach(tune -> command.add(tune.config() + "\t" + tune.flags()));
    var out = folder.resolve("out");
    var err = folder.resolve("err");
    var builder =
        new ProcessBuilder(command).redirectOutput(out.toFile()).redirectError(err.toFile());
    // Only without numbers does PyTorch choose FlashAttention, and allocate as it does for it.
    builder.environment().put("GPU_EMULATOR_NUMBERS", "0");
    builder.environment().put("GPU_EMULATOR_MIB", "81920");
    if (builder.start().waitFor() != 0) {
      throw UserError.failed("the measurement failed:\n" + Files.readString(err).strip());
    }
    return Files.readAllLines(out).stream()
        .filter(line -> line.startsWith("versions ") || line.startsWith("peak "))
        .map(line -> line.split(" ", 2)[1])
        .toList();
  }
}
