package dev.muster.benchmarks.command;

import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Python;
import dev.muster.benchmarks.size.LargeModels;
import dev.muster.benchmarks.size.Samples;
import dev.muster.benchmarks.size.Section;
import dev.muster.benchmarks.size.SizeBench;
import dev.muster.benchmarks.size.SizeReport;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code muster bench size}. */
@Command(
    name = "size",
    description =
        "Time the snapshots, copies, checkpoints, restores and recoveries of a large sharded state"
            + " on two hosts, compared with the devices and with torch.distributed.checkpoint, and"
            + " calculate them for models of 8B and 70B parameters.",
    footer = {
      "",
      "The hosts are Linux namespaces (needs root and tc). Needs PyTorch 2.9 or newer with"
          + " safetensors, free memory of seven times the largest state, and free disk space of"
          + " five times.",
      "",
      "Examples:",
      "  muster bench size",
      "  muster bench size --sizes 1 --sections devices,disk",
      "  muster bench size --from size.txt"
    })
final class SizeCommand extends BenchmarkCommand {
  @Mixin private LauncherOptions launchers;

  @Option(
      names = "--sizes",
      paramLabel = "GB",
      split = ",",
      description = "States to measure, of both hosts together. Default: 0.3,3.")
  private List<Double> sizes = List.of(0.3, 3.0);

  @Option(
      names = "--sections",
      paramLabel = "NAME",
      split = ",",
      description =
          "Any of devices, dcp, memory (snapshots, copies and lost hosts), restart (lost hosts"
              + " at the level \"from memory\"), disk and bucket."
              + " Default: all.")
  private List<Section> sections = List.of(Section.values());

  @Option(names = "--rounds", paramLabel = "N", description = "Times of each save. Default: 3.")
  private int rounds = 3;

  @Option(
      names = "--recoveries",
      paramLabel = "N",
      description = "Restores from each storage, and lost hosts. Default: 3.")
  private int recoveries = 3;

  @Option(
      names = "--link",
      paramLabel = "RATE",
      description = "Rate of each host's link, as tc writes it. Default: 10gbit.")
  private String link = "10gbit";

  @Option(
      names = "--connection-rate",
      paramLabel = "MB",
      description = "Megabytes per second of each connection to the bucket. Default: 15.")
  private int connectionRate = 15;

  @Option(
      names = "--from",
      paramLabel = "FILE",
      description = "Measure nothing, and print the report and the table for an earlier result.")
  private Path from;

  @Override
  protected boolean measure() throws IOException {
    var samples = Samples.parse(from == null ? run() : Files.readAllLines(from));
    if (samples.isEmpty()) {
      throw UserError.usage(from + " has no measurement of muster bench size");
    }
    SizeReport.lines(samples).forEach(this::say);
    say("");
    LargeModels.lines(samples).forEach(this::say);
    return true;
  }

  private List<String> run() throws IOException {
    if (rounds < 1 || recoveries < 1 || connectionRate < 1) {
      throw UserError.usage("--rounds, --recoveries and --connection-rate must be at least 1");
    }
    if (!sizes.stream().allMatch(gb -> gb > 0 && Double.isFinite(gb))) {
      throw UserError.usage("--sizes must be above 0, as in --sizes 0.3,3");
    }
    Namespaces.require();
    var versions = Python.versions(launchers.python(), "torch safetensors");
    sayHeading();
    say(
        "%s; FSDP2 and AdamW, one rank on each of two hosts; links of %s; a bucket with %d MB/s"
            + " for each connection",
        versions, link, connectionRate);
    var plan =
        new SizeBench.Plan(
            launchers.python(),
            command -> Launch.program(launchers.muster(), command),
            Set.copyOf(sections),
            rounds,
            recoveries,
            link,
            connectionRate * 1_000_000L);
    var lines = new ArrayList<String>();
    for (double gb : sizes) {
      new SizeBench(
              plan,
              gb,
              line -> {
                say(line);
                lines.add(line);
              })
          .run(scratch());
    }
    return lines;
  }
}
