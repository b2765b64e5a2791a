package dev.muster.trainer;

import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.ModelDimensions;
import dev.muster.protocol.topology.SmallerMeshes;
import dev.muster.trainer.gpt.GptConfig;
import dev.muster.trainer.gpt.GptStage;
import dev.muster.trainer.optimizer.AdamW;
import dev.muster.trainer.settings.InvalidSettingException;
import dev.muster.trainer.settings.Settings;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * A GPT that several ranks hold together, as the layout of the job says, or ZeRO.
 *
 * @param zero what ranks that compute with the same part share of it: 1 moments, 2 gradients, too,
 *     3 parameters, too
 * @param microBatches that go through the stages one behind the other
 * @param chunks in which each stage has its layers, so that it waits less and gives more
 * @param sequenceParallel see {@link RankCoordinates}
 * @param deviceBytes that parameters and gradients of a rank may take where it computes
 */
record ModelParallelConfig(
    GptConfig model,
    ParallelAxes axes,
    int zero,
    int microBatches,
    int chunks,
    boolean sequenceParallel,
    long deviceBytes) {
  private static final String DEVICE_MEMORY = "device-memory";
  private static final int MIB = 1 << 20;
  private static final int PER_STAGE = 4; // a fifth of the time is waiting then, at most

  /**
   * Empty: each rank holds all of it.
   *
   * @throws InvalidSettingException the model cannot be cut this way
   */
  static Optional<ModelParallelConfig> read(Settings settings) {
    var layout = layout(settings).filter(ModelParallelConfig::cuts);
    int zero = zero(settings);
    int stages = layout.map(axes -> first(axes).stages()).orElse(1);
    int microBatches = settings.integer("micro-batches", PER_STAGE * stages, 1, 1 << 16);
    int chunks = settings.integer("stage-chunks", 1, 1, 1000);
    long deviceBytes =
        (long) (MIB * settings.number(DEVICE_MEMORY, Double.POSITIVE_INFINITY, 0, 1 << 30));
    boolean sequenceParallel = settings.oneOf("sequence-parallel", "no", "no", "yes").equals("yes");
    boolean plain = zero == 0 || zero == 1 && !AdamW.Config.looksAround(settings);
    if (layout.isEmpty() && plain && deviceBytes == GptStage.ALL) {
      return Optional.empty();
    }
    var axes = layout.or(() -> layout(settings)).orElse(ParallelAxes.PLAIN);
    var parts =
        new ModelParallelConfig(
            GptConfig.from(settings),
            axes,
            zero,
            stages == 1 ? 1 : microBatches,
            chunks,
            sequenceParallel,
            deviceBytes);
    parts.requireFit();
    return Optional.of(parts);
  }

  /** The same model in another layout, with sizes that are divisors of those of this one. */
  ModelParallelConfig in(Mesh mesh) {
    var other = new ParallelAxes(mesh, true);
    boolean staged = first(other).stages() > 1;
    return new ModelParallelConfig(
        model,
        other,
        zero,
        staged ? microBatches : 1,
        staged ? chunks : 1,
        sequenceParallel,
        deviceBytes);
  }

  /** Returns the coordinates of a rank; in a rehearsal, those of rank 0. */
  RankCoordinates seat(int rank, int worldSize) {
    return axes.seat(rank, worldSize, chunks, sequenceParallel);
  }

  /** Stage of ZeRO. */
  static int zero(Settings settings) {
    return settings.integer("zero", 0, 0, 3);
  }

  private static RankCoordinates first(ParallelAxes axes) {
    return axes.seat(0, axes.mesh().unit(), 1, false);
  }

  private static Optional<ParallelAxes> layout(Settings settings) {
    settings.text(SmallerMeshes.SETTING); // known here, and the master's
    try {
      return settings.text(Mesh.SETTING).map(text -> new ParallelAxes(Mesh.parse(text), true));
    } catch (IllegalArgumentException e) {
      throw new InvalidSettingException("mesh cannot be used: " + e.getMessage());
    }
  }

  private static boolean cuts(ParallelAxes axes) {
    var seat = first(axes);
    return !seat.whole() || seat.window().cut();
  }

  /** Whether ranks share each matrix. */
  static boolean cutsMatrices(Settings settings) {
    return layout(settings).filter(axes -> first(axes).matrix().cut()).isPresent();
  }

  /** For what needs a whole model on each rank. */
  static void refuse(Settings settings, String what, String cure) {
    layout(settings)
        .filter(ModelParallelConfig::cuts)
        .ifPresent(axes -> {
          throw new InvalidSettingException(
              "model parallelism cannot be combined with "
                  + what
                  + ": mesh="
                  + axes.mesh()
                  + "; "
                  + cure);
        });
  }

  private void requireFit() {
    var mesh = axes.mesh();
    try {
      new ModelDimensions(model.heads(), model.layers(), model.experts().count())
          .requireFit(mesh.byKind(mesh.unit()));
    } catch (IllegalArgumentException e) {
      throw new InvalidSettingException("the model cannot be cut: " + e.getMessage());
    }
    var seat = first(axes);
    if (chunks > 1 && (seat.stages() == 1 || microBatches % seat.stages() != 0)) {
      throw new InvalidSettingException(
          ("stages take turns with their chunks: stage-chunks=%d stages=%d micro-batches=%d; have"
                  + " two stages or more, and a multiple of them in micro-batches")
              .formatted(chunks, seat.stages(), microBatches));
    }
    if (model.layers() < seat.stages() * chunks) {
      throw new InvalidSettingException(
          "%d layers are too few for %d stages of %d chunks; set stage-chunks=%d"
              .formatted(model.layers(), seat.stages(), chunks, model.layers() / seat.stages()));
    }
    if (GptConfig.BYTES % seat.parts() != 0) {
      throw new InvalidSettingException(
          "the 256 bytes that the model knows cannot be cut equally: mesh="
              + mesh
              + "; let 2, 4 or 8 ranks share each matrix");
    }
    if (seat.experts().cut() && !model.experts().any()) {
      throw new InvalidSettingException(
          "the model has no experts to share: mesh="
              + mesh
              + "; add -Dmuster.worker.settings.experts="
              + 2 * seat.experts().of());
    }
    if (seat.window().cut() && model.experts().any()) {
      throw new InvalidSettingException(
          "context parallelism cannot be combined with experts, which route whole sequences: mesh="
              + mesh
              + " experts="
              + model.experts().count()
              + "; leave one of the two out");
    }
    int sharers = seat.window().of() * (sequenceParallel ? seat.parts() : 1);
    if (model.context() % sharers != 0) {
      throw new InvalidSettingException(
          ("sequences of %d tokens cannot be split evenly: mesh=%s; choose a context that"
                  + " is a multiple"
                  + " of %d")
              .formatted(model.context(), mesh, sharers));
    }
    model.sparsity().requireFit(model.context(), seat.window().of());
    requireRoom();
  }

  private void requireRoom() {
    int ranks = axes.mesh().unit();
    long least =
        IntStream.range(0, ranks)
            .mapToObj(rank -> seat(rank, ranks))
            .distinct()
            .mapToLong(seat -> GptStage.room(model, seat).least())
            .max()
            .orElseThrow();
    if (deviceBytes < least) {
      throw new InvalidSettingException(
          ("a block of the model and its gradients do not fit: device-memory=%s; set"
                  + " device-memory=%s, or more (MiB)")
              .formatted(mib(deviceBytes, RoundingMode.HALF_UP), mib(least, RoundingMode.CEILING)));
    }
  }

  private static String mib(long bytes, RoundingMode rounded) {
    return BigDecimal.valueOf(bytes)
        .divide(BigDecimal.valueOf(MIB), 2, rounded)
        .stripTrailingZeros()
        .toPlainString();
  }

  /** For what needs parameters and gradients where the host has them. */
  static void refuseDeviceMemory(Settings settings, String what) {
    settings
        .text(DEVICE_MEMORY)
        .ifPresent(given -> {
          throw new InvalidSettingException(
              "device-memory does not go with %s: device-memory=%s; leave one of the two out"
                  .formatted(what, given));
        });
  }

  String describe() {
    var seat = first(axes);
    var text = new StringBuilder();
    if (seat.parts() > 1) {
      text.append(", each matrix on ").append(seat.parts()).append(" ranks");
      text.append(sequenceParallel ? ", which share the bytes between matrices" : "");
    }
    if (seat.stages() > 1) {
      text.append(", in ").append(seat.stages()).append(" stages");
    }
    if (seat.experts().cut()) {
      text.append(", experts on ").append(seat.experts().of()).append(" ranks");
    }
    if (seat.window().cut()) {
      text.append(", each sequence on ").append(seat.window().of()).append(" ranks");
    }
    if (deviceBytes < GptStage.ALL) {
      text.append(", blocks offloaded to stay within ")
          .append(mib(deviceBytes, RoundingMode.HALF_UP))
          .append(" MiB");
    }
    return text.toString();
  }
}
