package dev.muster.trainer.gpt;

import dev.muster.trainer.optimizer.Layout;
import dev.muster.trainer.optimizer.Layout.Initial;
import dev.muster.trainer.settings.InvalidSettingException;
import dev.muster.trainer.settings.Settings;

/**
 * Sizes of the GPT, and the defaults of everything it reads from the settings. The defaults are
 * chosen so that four workers on two cores pass the bigram entropy of the shipped text well within
 * the default run.
 *
 * @param layers transformer blocks
 * @param heads attention heads; must divide the width
 * @param width of the residual stream
 * @param context bytes a window holds, and the farthest the model looks back
 * @param device {@code auto} takes CUDA when the native library finds it, else the CPU
 * @param experts of each block
 * @param sparsity of attention
 */
public record GptConfig(
    int layers,
    int heads,
    int width,
    int context,
    String device,
    Experts experts,
    ArchitectureOptions style,
    Sparsity sparsity) {
  public static final int BATCH = 32;
  public static final double LEARNING_RATE = 3e-3;
  public static final int WARMUP_STEPS = 50;
  public static final int DECAY_STEPS = 1000;
  public static final int BYTES = 256;
  private static final double DEVIATION = 0.02;

  /** With one layer for all bytes, as GPT-2. */
  public GptConfig(int layers, int heads, int width, int context, String device) {
    this(
        layers,
        heads,
        width,
        context,
        device,
        Experts.NONE,
        ArchitectureOptions.GPT2,
        Sparsity.NONE);
  }

  public static GptConfig from(Settings settings) {
    GptConfig config =
        new GptConfig(
            settings.integer("layers", 4, 1, 1000),
            settings.integer("heads", 4, 1, 1000),
            settings.integer("width", 128, 1, 1 << 16),
            settings.integer("context", 64, 1, 1 << 16),
            settings.oneOf("device", "auto", "auto", "cpu", "cuda"),
            Experts.from(settings),
            ArchitectureOptions.from(settings),
            Sparsity.from(settings));
    if (config.width % config.heads != 0) {
      throw new InvalidSettingException(
          "setting of the trainer is not usable: key=width accepted=a multiple of heads="
              + config.heads
              + " value="
              + config.width);
    }
    if (config.style.rotary() && config.width / config.heads % 2 != 0) {
      throw new InvalidSettingException(
          ("rotary positions turn pairs of numbers, and each head has %d: width=%d heads=%d; set"
                  + " width=%d or positions=learned")
              .formatted(
                  config.width / config.heads,
                  config.width,
                  config.heads,
                  config.width + config.heads));
    }
    config.sparsity.requireFit(config.context, 1);
    return config;
  }

  /**
   * Names and shapes as in GPT-2 (weights are {@code [out, in]}); the output layer may share the
   * embedding.
   */
  public Layout layout() {
    Layout.Builder layout = Layout.builder().matrix("embedding.weight", DEVIATION, BYTES, width);
    if (!style.rotary()) {
      layout.matrix("position.weight", DEVIATION, context, width);
    }
    for (int i = 0; i < layers; i++) {
      block(layout, "blocks." + i + ".");
    }
    norm(layout, "norm.");
    if (!style.tied()) {
      layout.matrix("output.weight", DEVIATION, BYTES, width);
    }
    return layout.build();
  }

  private void block(Layout.Builder layout, String prefix) {
    // Branches that end in the residual stream start smaller, so that its variance does not grow
    // with depth (Radford et al. 2019, section 2.3).
    double residual = DEVIATION / Math.sqrt(2.0 * layers);
    norm(layout, prefix + "norm1.");
    if (style.multiQuery()) {
      linear(layout, prefix + "queries.", DEVIATION, width, width);
      linear(layout, prefix + "answers.", DEVIATION, 2 * width / heads, width);
    } else {
      linear(layout, prefix + "attention.", DEVIATION, 3 * width, width);
    }
    linear(layout, prefix + "projection.", residual, width, width);
    if (!style.parallel()) {
      norm(layout, prefix + "norm2.");
    }
    int wide = expanded() * width;
    if (experts.any()) {
      int count = experts.count();
      layout
          .matrix(prefix + "gate.weight", DEVIATION, count, width)
          .matrix(prefix + "experts.expand.weight", DEVIATION, count, wide, width)
          .matrix(prefix + "experts.contract.weight", residual, count, width, 4 * width);
      bias(layout, prefix + "contract.", width);
    } else {
      linear(layout, prefix + "expand.", DEVIATION, wide, width);
      linear(layout, prefix + "contract.", residual, width, 4 * width);
    }
  }

  /** Outputs of the matrices that widen, as a multiple of the width. */
  private int expanded() {
    return style.gated() ? 8 : 4;
  }

  private void norm(Layout.Builder layout, String prefix) {
    layout.vector(prefix + "weight", Initial.ONE, width);
    bias(layout, prefix, width);
  }

  private void linear(Layout.Builder layout, String prefix, double deviation, int out, int in) {
    layout.matrix(prefix + "weight", deviation, out, in);
    bias(layout, prefix, out);
  }

  private void bias(Layout.Builder layout, String prefix, int width) {
    if (style.biases()) {
      layout.vector(prefix + "bias", Initial.ZERO, width);
    }
  }

  public String describe() {
    return "byte GPT on PyTorch, "
        + layout().parameters()
        + " parameters ("
        + layers
        + " layers, "
        + heads
        + " heads, width "
        + width
        + ", context "
        + context
        + (experts.any() ? ", " + experts.count() + " experts a layer" : "")
        + style.describe()
        + sparsity.describe()
        + ")";
  }
}
