package dev.muster.cli;

import dev.muster.planner.Cluster;
import dev.muster.planner.MeasuredCluster;
import dev.muster.planner.SpecCatalog;
import dev.muster.protocol.job.UserText;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Pattern;
import picocli.CommandLine.Option;

/** The flags of {@code muster plan} that name the hardware to train on. */
final class ClusterFlags {
  private static final Pattern NUMBER = Pattern.compile("[1-9]\\d{0,6}");
  private static final Pattern MEASURED = Pattern.compile("([1-9]\\d{0,6})\\s*[xX×]\\s*(.+)");

  @Option(
      names = "--gpus",
      paramLabel = "NUMBERxKIND",
      description =
          "GPU count and type, such as 64xH100, A100-40GB:8 or 64xcluster.conf. With --cluster"
              + " or --run, a count is enough.")
  private String gpus;

  @Option(
      names = "--cluster",
      paramLabel = "FILE",
      description = "Cluster description written by --measure. Without --gpus, plans for one node.")
  private Path file;

  @Option(
      names = "--workers",
      paramLabel = "N",
      description =
          "Ranks per node of --cluster. If there are more ranks than cores or GPUs,"
              + " they time-share.")
  private Integer workers;

  /** Returns whether the user has named hardware. */
  boolean given() {
    return gpus != null || file != null;
  }

  /** Reads the cluster file that {@code --cluster} or {@code --gpus} names. */
  Optional<MeasuredCluster> measured() throws IOException {
    if (file != null) {
      return Optional.of(read(file));
    }
    var matcher = MEASURED.matcher(gpus == null ? "" : gpus.strip());
    return matcher.matches() && Files.isRegularFile(Path.of(matcher.group(2)))
        ? Optional.of(read(Path.of(matcher.group(2))))
        : Optional.empty();
  }

  /**
   * Returns the cluster to plan for.
   *
   * @throws IllegalArgumentException the flags name no valid cluster
   */
  Cluster on() throws IOException {
    var measured = measured();
    if (workers != null) {
      return measured
          .filter(_ -> gpus == null && workers > 0)
          .orElseThrow(() ->
              UserError.usage(
                  "--workers requires --cluster and must be at least 1: it sets the ranks per"
                      + " node"))
          .sharedBy(workers);
    }
    if (measured.isPresent()) {
      var card = measured.get();
      return Cluster.of(gpus == null ? card.card().gpusPerNode() : number(), card);
    }
    if (gpus == null) {
      throw UserError.usage(
          "no hardware specified: use --gpus 64xH100, or --cluster with a file written"
              + " by --measure");
    }
    return Cluster.of(SpecCatalog.gpus(gpus));
  }

  private int number() {
    var matcher = MEASURED.matcher(gpus.strip());
    var number = matcher.matches() ? matcher.group(1) : gpus.strip();
    if (!NUMBER.matcher(number).matches()) {
      throw new IllegalArgumentException("expected a number, such as 64: --gpus " + gpus);
    }
    return Integer.parseInt(number);
  }

  /** Returns the number in {@code --gpus}; null without that flag. */
  Integer ranks() {
    return gpus == null ? null : number();
  }

  /** Returns {@code --gpus} as the user wrote it, or else the name of the given cluster. */
  String text(Cluster otherwise) {
    return gpus == null ? otherwise.toString() : gpus;
  }

  private static MeasuredCluster read(Path file) throws IOException {
    if (!Files.isRegularFile(file)) {
      throw UserError.usage("no such file: file=" + file + "; muster plan --measure writes one");
    }
    return MeasuredCluster.read(file.toString(), UserText.read(file));
  }
}
