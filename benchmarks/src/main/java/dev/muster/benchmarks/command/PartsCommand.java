package dev.muster.benchmarks.command;

import dev.muster.benchmarks.parts.Technique;
import dev.muster.benchmarks.parts.Trial;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster bench parts}. */
@Command(
    name = "parts",
    description =
        "Compare step time and memory per rank of the built-in GPT in one process"
            + " and under each parallelism technique on two ranks.",
    footer = {
      "",
      "Memory is a rank's peak, excluding libraries and other files. The first row"
          + " is a near-empty model, which shows the overhead of Java and PyTorch.",
      "",
      "Examples:",
      "  muster bench parts",
      "  muster bench parts 'one process' sparse-attention=4",
      "  muster bench parts --steps 30 -Dmuster.worker.settings.width=1024"
    })
final class PartsCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(paramLabel = "LINE", description = "Run only these rows of the table.")
  private List<String> lines = List.of();

  @Option(names = "--steps", paramLabel = "N", description = "Steps per run. Default: 12.")
  private int steps = 12;

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Option(names = "-D", paramLabel = "key=value", description = "Set any configuration key.")
  private Map<String, String> keys = Map.of();

  /** A model whose state is more than what a process needs anyway. */
  private List<String> flags() {
    var all = new LinkedHashMap<String, String>();
    var sizes = "width=512 heads=8 layers=4 context=64 batch=10 device=cpu evaluation-windows=2";
    for (var setting : sizes.split(" ")) {
      all.put("muster.worker.settings." + setting.split("=")[0], setting.split("=")[1]);
    }
    all.putAll(keys);
    var flags = new ArrayList<String>();
    all.forEach((key, value) -> flags.add("-D" + key + "=" + value));
    return flags;
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (steps < 6) {
      throw UserError.usage("--steps: the first ones do not count, so at least 6 are needed");
    }
    final var techniques = techniques();
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    file.say("model: " + String.join(" ", flags()).replace("-Dmuster.worker.settings.", ""));
    try (var folder = ScratchFolder.in(Files.createDirectories(Path.of("runs")))) {
      int run = 0;
      for (var technique : techniques) {
        var own = folder.path().resolve("parts-" + run++).toAbsolutePath();
        file.say(Trial.of(technique, steps, own, flags()).row(technique.name()));
      }
    }
    file.keep(results);
    return ExitCodes.SUCCESS;
  }

  private List<Technique> techniques() {
    var names = Technique.all().stream().map(Technique::name).toList();
    if (!names.containsAll(lines)) {
      throw UserError.usage(
          "there is no such line: %s; known are %s"
              .formatted(String.join(", ", lines), String.join(", ", names)));
    }
    return Technique.all().stream()
        .filter(technique -> lines.isEmpty() || lines.contains(technique.name()))
        .toList();
  }
}
