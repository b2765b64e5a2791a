package dev.muster.benchmarks.command;

import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Python;
import dev.muster.benchmarks.mishaps.MishapCampaign;
import dev.muster.cli.UserError;
import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.stream.LongStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench mishaps}. */
@Command(
    name = "mishaps",
    description =
        "Let short runs at all recovery levels meet exceptions, signals, full or absent storage,"
            + " suspensions, edits and new hosts; no saved work may be lost, and each run must end"
            + " with torchrun's weights.",
    footer = {
      "",
      "Needs root, because each run gets namespaces and mounts of its own.",
      "",
      "Examples:",
      "  muster bench mishaps --python venv/bin/python",
      "  muster bench mishaps --seed 17 --runs 1 --muster ../earlier/muster"
    })
final class MishapsCommand extends BenchmarkCommand {
  @Option(
      names = "--seed",
      paramLabel = "K",
      split = ",",
      description =
          "The first run's seed, which chooses its script and mishaps. With several"
              + " seeds, --runs counts from each. Default: 1.")
  private List<Long> firstSeeds = List.of(1L);

  @Option(names = "--runs", paramLabel = "N", description = "Default: 200.")
  private int runs = 200;

  @Option(
      names = "--side-by-side",
      paramLabel = "N",
      description = "Runs at a time. Default: two for each core.")
  private int sideBySide = 2 * Runtime.getRuntime().availableProcessors();

  @Option(
      names = "--python",
      paramLabel = "PROGRAM",
      description =
          "A Python with PyTorch, Transformers, Lightning and Accelerate. Default: python3.")
  private String python = "python3";

  @Option(
      names = "--muster",
      paramLabel = "PROGRAM",
      description =
          "The muster command to test, such as that of another checkout. Default: this one.")
  private String muster;

  @Override
  protected boolean measure() throws IOException, InterruptedException, ExecutionException {
    if (runs < 1 || sideBySide < 1) {
      throw UserError.usage("--runs and --side-by-side must be at least 1");
    }
    Namespaces.require();
    sayHeading();
    var references = Path.of("runs", "mishaps-references").toAbsolutePath();
    var settings =
        new MishapCampaign.Settings(
            this::musterRun, Python.anywhere(python), scratch(), references, this::replay);
    var seeds =
        firstSeeds.stream()
            .flatMap(first -> LongStream.range(first, first + runs).boxed())
            .distinct()
            .toList();
    return new MishapCampaign(settings, this::say).run(seeds, sideBySide).isEmpty();
  }

  private Launch musterRun() {
    return muster == null ? Launch.muster("run") : Launch.program(Python.anywhere(muster), "run");
  }

  private String replay(long seed) {
    var words =
        new ArrayList<Object>(
            List.of("bench", "mishaps", "--seed", seed, "--runs", 1, "--python", python));
    if (muster != null) {
      words.addAll(List.of("--muster", muster));
    }
    return ShellLine.muster(words.toArray());
  }
}
