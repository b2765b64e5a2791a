package dev.muster.cli;

import dev.muster.cli.plan.PlanMesh;
import dev.muster.cli.plan.StepTable;
import dev.muster.planner.Cluster;
import dev.muster.planner.Framework;
import dev.muster.planner.Layout;
import dev.muster.planner.Layout.Recompute;
import dev.muster.planner.MeasuredSteps;
import dev.muster.planner.MeasuredSteps.Step;
import dev.muster.planner.ProgramTraits;
import dev.muster.planner.Recipe;
import dev.muster.planner.TransformerSpec;
import dev.muster.protocol.job.UserText;
import dev.muster.protocol.pipeline.Schedule;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import picocli.CommandLine.Option;

/** The flags of {@code muster plan} that describe the training program. */
final class ProgramFlags {
  private static final int TABLE_BYTES_MAX = 1 << 20;

  /** The GPUs whose planned times {@code muster bench plan --published} compares with real ones. */
  private static final Set<String> COMPARED_GPUS =
      Set.of("A100", "A100-40GB", "H100", "H200", "H800", "B200", "GB200");

  @Option(
      names = "--framework",
      paramLabel = "NAME",
      description =
          "Whose kernels run: pytorch or megatron. Default: pytorch for data parallelism alone and"
              + " for FSDP, else megatron.")
  private String framework;

  @Option(
      names = "--chunks",
      paramLabel = "N",
      description = "Chunks per stage of an interleaved pipeline. Default: the fastest.")
  private Integer chunks;

  @Option(
      names = "--schedule",
      paramLabel = "NAME",
      description = "Pipeline schedule: 1f1b, gpipe or zero-bubble. Default: 1f1b.")
  private String schedule;

  @Option(
      names = "--recompute",
      paramLabel = "WHAT",
      description =
          "Activation checkpointing: nothing (none), scores (selective) or all (full)."
              + " Default: the fastest; for --timed, nothing.")
  private String recompute;

  @Option(names = "--gradient-checkpointing", description = "The same as --recompute all.")
  private boolean checkpointing;

  @Option(
      names = "--unfused",
      description =
          "Attention is not fused: it writes its scores to memory, unlike FlashAttention.")
  private boolean unfused;

  @Option(names = "--no-overlap", description = "Communication does not overlap with compute.")
  private boolean noOverlap;

  @Option(
      names = "--timed",
      paramLabel = "FILE",
      description =
          "CSV file of step times measured on these GPUs. Reports the prediction error"
              + " and, with --model, calibrates the plan.")
  private Path timed;

  boolean given() {
    return recomputes() || unfused || concernsTime();
  }

  /** Returns whether a flag was given that has no bearing on the memory of a fine-tune. */
  boolean concernsTime() {
    return framework != null || schedule != null || chunks != null || noOverlap || hasTimed();
  }

  private boolean recomputes() {
    return recompute != null || checkpointing;
  }

  /** Returns whether whole layers are recomputed, or null if the plan is to choose. */
  Boolean checkpointing() {
    if (recompute() == Recompute.SCORES) {
      throw UserError.usage(
          "Transformers recomputes whole layers or nothing: use --recompute all or nothing");
    }
    return recomputes() ? Boolean.valueOf(recompute() == Recompute.ALL) : null;
  }

  boolean hasTimed() {
    return timed != null;
  }

  ProgramTraits software(Cluster on) {
    var usual = on.software();
    return new ProgramTraits(
        usual.fusedAttention() && !unfused,
        usual.overlapsGradients() && !noOverlap,
        usual.overlapsTensors() && !noOverlap,
        switch (schedule == null ? "1f1b" : schedule.toLowerCase(Locale.ROOT).replace('_', '-')) {
          case "1f1b" -> Schedule.ONE_FORWARD_ONE_BACKWARD;
          case "gpipe" -> Schedule.GPIPE;
          case "zero-bubble", "zerobubble", "zb", "dualpipe" -> Schedule.ZERO_BUBBLE;
          default ->
              throw UserError.usage("expected 1f1b, gpipe or zero-bubble: --schedule " + schedule);
        },
        Recipe.USUAL,
        Framework.MEGATRON,
        0);
  }

  /**
   * Returns the program's traits with its kernels. All layouts of a table get the same kernels, so
   * that they compare fairly.
   *
   * @param zero the stage that is asked for, or null
   */
  ProgramTraits software(Cluster on, Optional<PlanMesh> mesh, Integer zero) {
    if (chunks != null && chunks < 1) {
      throw UserError.usage("expected at least 1: --chunks " + chunks);
    }
    int group = mesh.map(PlanMesh::shardGroup).orElse(0);
    if (on.of().generation().isEmpty()) {
      if (framework != null) {
        throw UserError.usage("--framework is for GPUs of the catalog, not for measured ones");
      }
      return software(on).with(on.software().framework(), group);
    }
    boolean sharded = zero != null && zero >= 2;
    boolean plain =
        mesh.map(axes ->
                !axes.placesLayers() && (sharded || axes.shardsWeights() || !axes.dividesLayers()))
            .orElse(sharded || on.gpus() == 1);
    var usual = plain ? "pytorch" : "megatron";
    var kernels =
        switch (framework == null ? usual : framework.toLowerCase(Locale.ROOT)) {
          case "pytorch", "torch" -> Framework.PYTORCH;
          case "megatron", "megatron-lm", "nemo" -> Framework.MEGATRON;
          default ->
              throw UserError.usage("expected pytorch or megatron: --framework " + framework);
        };
    return software(on).with(kernels, group);
  }

  /** Returns what the times of a table assume about the model, the program and the GPUs. */
  List<String> assumptions(TransformerSpec model, Cluster on, ProgramTraits software) {
    var lines = new ArrayList<String>();
    boolean catalog = on.of().generation().isPresent();
    if (catalog && software.fusedAttention()) {
      lines.add(
          software.framework() == Framework.MEGATRON
              ? "This assumes Megatron's fused kernels; --framework pytorch plans without them."
              : "This assumes PyTorch's own kernels; --framework megatron plans with fused ones.");
    } else if (software.recipe().fp8()) {
      lines.add("These times are for 16 bits: FP8 needs fused attention and a known GPU.");
    }
    if (catalog && !COMPARED_GPUS.contains(on.kind().gpu())) {
      lines.add(
          "Times on the %s are estimates from its data sheet; muster plan --measure measures yours."
              .formatted(on.kind().gpu()));
    }
    if (model.expertLayers() > 0) {
      lines.add("Times of mixtures of experts are rough: they depend on the kernels and the load.");
    }
    if ("dualpipe".equalsIgnoreCase(schedule)) {
      lines.add("DualPipe is planned as zero-bubble, without its second copy of the weights.");
    }
    return lines;
  }

  boolean allows(Layout layout) {
    return (!recomputes() || layout.recompute() == recompute())
        && (chunks == null || layout.chunks() == chunks);
  }

  private Recompute recompute() {
    var unnamed = checkpointing ? "all" : "nothing";
    var what =
        switch (recompute == null ? unnamed : recompute.strip().toLowerCase(Locale.ROOT)) {
          case "nothing", "none", "no", "off", "false" -> Recompute.NOTHING;
          case "scores", "selective", "attention" -> Recompute.SCORES;
          case "all", "full", "yes", "on", "true" -> Recompute.ALL;
          default ->
              throw UserError.usage("expected nothing, scores or all: --recompute " + recompute);
        };
    if (checkpointing && what != Recompute.ALL) {
      throw UserError.usage("--gradient-checkpointing contradicts --recompute " + recompute);
    }
    return what;
  }

  /** Reads the measured steps from the {@code --timed} file. Requires {@link #hasTimed}. */
  MeasuredSteps timed(Optional<TransformerSpec> model, Cluster on, ProgramTraits software)
      throws IOException {
    if (!Files.isRegularFile(timed) || Files.size(timed) > TABLE_BYTES_MAX) {
      throw UserError.usage("expected a file of 1 MiB at most: --timed " + timed);
    }
    var text = UserText.read(timed);
    var steps = new StepTable(model, recompute()).read(timed.toString(), text).stream();
    return new MeasuredSteps(
        steps.map(step -> on.kind().processor() ? step : asPlanned(step)).toList(),
        on.kind(),
        software);
  }

  /** The file names no ZeRO stage, and plans take 1. */
  private static Step asPlanned(Step step) {
    return new Step(step.model(), step.layout().with(1, 1), step.batch(), step.seconds());
  }
}
