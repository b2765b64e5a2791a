package dev.muster.benchmarks.size;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.master.checkpoint.CopyCadence;
import dev.muster.master.checkpoint.FailureRate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Calculates what models of 8B and 70B parameters would cost at the measured rates. */
public final class LargeModels {
  private static final int NODES = 4;
  private static final int RANKS_PER_NODE = 8;
  private static final int BYTES_PER_PARAMETER = 12;

  /** Amazon's guide to S3's performance advises one request for each 85 to 90 MB/s. */
  private static final double S3_MB_PER_SECOND = 85;

  // A real node: PCIe 4.0 for each GPU, a network of 200 Gbit/s, and a few NVMe disks.
  private static final double PCIE_MB_PER_SECOND = 25_000;
  private static final double LINK_MB_PER_SECOND = 25_000;
  private static final double DISK_MB_PER_SECOND = 10_000;

  private static final double OVERHEAD_BUDGET = 0.01;
  private static final FailureRate DAILY = new FailureRate(0, 0, Duration.ofDays(1).toNanos());

  private static final Model SMALLER = new Model(8.03e9, 1, false);
  private static final Model LARGER = new Model(70.6e9, 8, false);
  private static final Model ON_REAL_NODES = new Model(70.6e9, 8, true);

  private static final Figure[] NEEDED = {
    Figure.LINK,
    Figure.CONNECTION,
    Figure.SNAPSHOT,
    Figure.COPY,
    Figure.DISK_CHECKPOINT,
    Figure.DISK_RESTORE,
    Figure.BUCKET_CHECKPOINT,
    Figure.BUCKET_RESTORE,
    Figure.HOST_LOSS_FIRST_STEP,
    Figure.SHARED_MEMORY,
    Figure.RECOVERY_MEMORY
  };

  private record Model(double parameters, double stepSeconds, boolean isOnRealNodes) {
    double shareMb() {
      return parameters * BYTES_PER_PARAMETER / NODES / 1e6;
    }
  }

  private final Samples small;
  private final Samples large;

  private LargeModels(Samples small, Samples large) {
    this.small = small;
    this.large = large;
  }

  /**
   * Returns the table in Markdown and its assumptions, or a line that names the missing sections.
   */
  public static List<String> lines(List<Samples> sizes) {
    var complete = sizes.stream().filter(size -> size.has(NEEDED)).toList();
    if (complete.size() < 2) {
      return List.of(
          "The table for 8B and 70B needs the sections devices, memory, disk and bucket at two"
              + " sizes.");
    }
    var models = new LargeModels(complete.getFirst(), complete.getLast());
    var lines = new ArrayList<>(models.table());
    lines.add("");
    lines.addAll(models.assumptions());
    return lines;
  }

  private List<String> table() {
    return List.of(
        "| calculated, not measured | 8B | 70B | 70B, real nodes |",
        "| --- | ---: | ---: | ---: |",
        row("a node's share of the state", "GB", model -> model.shareMb() / 1e3),
        row("host memory for snapshots and copies", "GB", m -> gb(m, Figure.SHARED_MEMORY)),
        row("host memory at the peak of a recovery", "GB", this::recoveryGb),
        row("a snapshot blocks a step for", "s", this::snapshotSeconds),
        row("copy to another host", "s", model -> seconds(model, Figure.COPY)),
        row("checkpoint to a disk", "s", model -> seconds(model, Figure.DISK_CHECKPOINT)),
        row("checkpoint to S3", "s", model -> secondsOnS3(model, Figure.BUCKET_CHECKPOINT)),
        row("steps lost with a host, on average", "steps", this::lostSteps),
        row("from the loss of a host until training resumes", "s", this::resumeSeconds),
        row("the same until the next new step", "s", this::newStepSeconds),
        row("restore from a disk", "s", model -> seconds(model, Figure.DISK_RESTORE)),
        row("restore from S3", "s", model -> secondsOnS3(model, Figure.BUCKET_RESTORE)));
  }

  private static String row(String name, String unit, ToDoubleFunction<Model> value) {
    return Stream.of(SMALLER, LARGER, ON_REAL_NODES)
        .map(model -> number(value.applyAsDouble(model)) + " " + unit)
        .collect(Collectors.joining(" | ", "| " + name + " | ", " |"));
  }

  private static String number(double value) {
    return format(value < 9.95 ? "%.1f" : "%,.0f", value);
  }

  private double seconds(Model model, Figure figure) {
    return model.shareMb() / mbPerSecond(model, figure);
  }

  /**
   * A measured host has one rank and about one core, and a real node has cores for all its ranks.
   */
  private double mbPerSecond(Model model, Figure figure) {
    if (!model.isOnRealNodes) {
      return large.mbPerSecond(figure);
    }
    double ofCores = RANKS_PER_NODE * large.mbPerSecond(figure);
    return switch (figure) {
      case LINK -> LINK_MB_PER_SECOND;
      case COPY -> Math.min(LINK_MB_PER_SECOND, ofCores);
      default -> Math.min(DISK_MB_PER_SECOND, ofCores);
    };
  }

  /** A GPU copies its state during the next step. */
  private double snapshotSeconds(Model model) {
    return model.isOnRealNodes
        ? Math.max(0, model.shareMb() / RANKS_PER_NODE / PCIE_MB_PER_SECOND - model.stepSeconds)
        : seconds(model, Figure.SNAPSHOT) / RANKS_PER_NODE;
  }

  private double secondsOnS3(Model model, Figure figure) {
    double connections = large.median(Figure.CONNECTION) / large.median(figure);
    return Math.max(
        model.shareMb() / (connections * S3_MB_PER_SECOND), seconds(model, Figure.LINK));
  }

  /**
   * Continues the line through both sizes, because a part of each figure is the same at any size.
   */
  private double extrapolated(Model model, ToDoubleFunction<Samples> value, double leastPerMb) {
    double perMb =
        (value.applyAsDouble(large) - value.applyAsDouble(small))
            / (large.shareMb() - small.shareMb());
    return value.applyAsDouble(large)
        + Math.max(perMb, leastPerMb) * (model.shareMb() - large.shareMb());
  }

  private double gb(Model model, Figure figure) {
    return extrapolated(model, size -> size.median(figure) * size.shareMb(), 0) / 1e3;
  }

  private double recoveryGb(Model model) {
    return gb(model, Figure.RECOVERY_MEMORY) - model.shareMb() / 1e3;
  }

  private double copyIntervalSeconds(Model model) {
    long snapshotNs = (long) (snapshotSeconds(model) * 1e9);
    long transferNs = (long) (seconds(model, Figure.COPY) * 1e9);
    return new CopyCadence(snapshotNs, 0, transferNs, OVERHEAD_BUDGET).intervalNs(DAILY) / 1e9;
  }

  /** A copy is of use only once it has arrived. */
  private double lostSteps(Model model) {
    return (copyIntervalSeconds(model) / 2 + seconds(model, Figure.COPY)) / model.stepSeconds;
  }

  /** A wait of fixed length can hide the transfer at small sizes, but not at large ones. */
  private double resumeSeconds(Model model) {
    ToDoubleFunction<Samples> measured =
        size -> size.median(Figure.HOST_LOSS_FIRST_STEP) - ShardedJob.STEP_SECONDS;
    double base = measured.applyAsDouble(large);
    double growth = extrapolated(model, measured, 1 / large.mbPerSecond(Figure.COPY)) - base;
    return base + growth * large.mbPerSecond(Figure.COPY) / mbPerSecond(model, Figure.COPY);
  }

  private double newStepSeconds(Model model) {
    return resumeSeconds(model) + (lostSteps(model) + 1) * model.stepSeconds;
  }

  private List<String> assumptions() {
    return List.of(
        format(
            "- The job has %d nodes of %d GPUs, a sharded state of %d bytes per parameter, and"
                + " steps of %.0f s (8B) or %.0f s (70B). The state is on the GPUs, and a node"
                + " stands by.",
            NODES, RANKS_PER_NODE, BYTES_PER_PARAMETER, SMALLER.stepSeconds, LARGER.stepSeconds),
        format(
            "- A node is as fast as a measured host with a state of %d MB: it copies %.0f MB/s to"
                + " another host, and writes %.0f MB/s to a disk. Each of its ranks takes a"
                + " snapshot at %.0f MB/s.",
            large.stateMb(),
            large.mbPerSecond(Figure.COPY),
            large.mbPerSecond(Figure.DISK_CHECKPOINT),
            large.mbPerSecond(Figure.SNAPSHOT)),
        format(
            "- A real node has PCIe of %.0f GB/s for each GPU, a link of %.0f GB/s and disks of"
                + " %.0f GB/s. Up to those rates, each of its ranks is as fast as a measured host,"
                + " so it copies %.1f GB/s. No such node was measured.",
            PCIE_MB_PER_SECOND / 1e3,
            LINK_MB_PER_SECOND / 1e3,
            DISK_MB_PER_SECOND / 1e3,
            mbPerSecond(ON_REAL_NODES, Figure.COPY) / 1e3),
        format(
            "- S3 gives each connection %.0f MB/s. A node reaches the measured multiple of that, up"
                + " to its link's %.0f MB/s.",
            S3_MB_PER_SECOND, large.mbPerSecond(Figure.LINK)),
        format(
            "- Copies are %.0f s (8B) or %.0f s (70B) apart, as Muster chooses for one failure a"
                + " day if transfers delay no step. A lost host costs the steps of half that"
                + " interval and of one copy.",
            copyIntervalSeconds(SMALLER), copyIntervalSeconds(LARGER)),
        format(
            "- Memory and the time until training resumes continue the line through the results"
                + " for %d and %d MB. That time grows at least as a copy's does, and omits what"
                + " only GPUs need: CUDA contexts, NCCL's communicators and compilation.",
            small.stateMb(), large.stateMb()));
  }
}
