package dev.muster.planner;

import dev.muster.planner.Layout.Recompute;

/**
 * The seconds that one rank's kernels take for one micro-batch in a program with fused attention.
 * Each kernel costs its operations at the rate of the tensor cores plus its bytes at the rate of
 * the memory, so narrow matrices and small experts are slower without a rule of their own.
 */
final class KernelTimes {
  /** The share of the memory's rate that kernels reach. */
  private static final double MEMORY = 0.82;

  /** The backward pass of fused attention has five matrix products, and the forward pass two. */
  private static final double ATTENTION_BACKWARD = 2.5;

  /** The share of a forward pass that is repeated; no gradient needs its last results. */
  private static final double RECOMPUTED = 0.84;

  /** Bytes that norms and residual additions move forward for each number between layers. */
  private static final double STREAM_BYTES = 22;

  /** The sequence length at which attention runs at half its rate, in tiles on the diagonal. */
  private static final double SHORT_SEQUENCE = 600;

  /** Bytes that sorting a token to an expert and back moves forward for each of its numbers. */
  private static final double PERMUTE_BYTES = 16;

  /**
   * Bytes that an expert's output bias moves forward for each number, counted in Megatron Core's
   * {@code TEGroupedMLP}: it is scaled (4), added (10), concatenated (8) and cast back (6), in four
   * separate kernels and in float32.
   */
  private static final double EXPERT_BIAS_BYTES = 28;

  /** Bytes that casting to FP8 moves for each number that enters or leaves a matrix product. */
  private static final double CAST_BYTES = 1.2;

  /** What the host takes to route a layer's tokens; it waits for their counts from the GPU. */
  private static final double ROUTING_SECONDS = 6.9e-3;

  /** What each expert adds to a layer's grouped products, whose last tiles leave the GPU idle. */
  private static final double EXPERT_SECONDS = 50e-6;

  private final TransformerSpec model;
  private final ClusterSpec cluster;
  private final Layout layout;
  private final ProgramTraits software;
  private final GpuGeneration gpu;
  private final double forward;

  KernelTimes(
      TransformerSpec model,
      ClusterSpec cluster,
      Layout layout,
      ProgramTraits software,
      GpuGeneration gpu) {
    this.model = model;
    this.cluster = cluster;
    this.layout = layout;
    this.software = software;
    this.gpu = gpu;
    forward = matrices() + attention() + activations() + weights() / 3;
  }

  /** Returns the tokens of a micro-batch that the ranks of a tensor group share. */
  double tokens() {
    return (double) layout.microBatch() * model.sequence() / layout.context();
  }

  /** Returns the forward pass of a layer. */
  double forward() {
    return forward;
  }

  /** Returns the backward pass of a layer, with what it computes again. */
  double backward(Recompute recompute) {
    double once = 2 * (forward() - attention()) + ATTENTION_BACKWARD * attention();
    return once + recomputed(recompute);
  }

  private double recomputed(Recompute recompute) {
    return switch (recompute) {
      case NOTHING -> 0;
      case SCORES -> software.framework() == Framework.MEGATRON ? selective() : attention();
      case ALL -> RECOMPUTED * forward();
    };
  }

  /** The norms, and the products that widen latent attention to its queries, keys and values. */
  private double selective() {
    double widening = model.valueWidth() < model.headWidth() ? 2.0 * model.attentionWeights() : 0;
    return tokens() * widening / 3 / layout.tensor() / matrixRate() + activations() / 2;
  }

  /** Returns what the host takes to launch a layer, forward and backward. */
  double launching(Recompute recompute) {
    double once = software.framework().launchSeconds + routedShare() * ROUTING_SECONDS;
    return recompute == Recompute.ALL ? once * 4 / 3 : once;
  }

  /** Returns the share of the layers that have routed experts. */
  double routedShare() {
    return (double) model.expertLayers() / model.layers();
  }

  /** Returns the forward pass of attention, which skips the half of the scores that is masked. */
  double attention() {
    double piece = (double) model.sequence() / layout.context();
    double rate = gpu.attention(software.framework()) * cluster.operations();
    double operations = tokens() * model.scoreOperations() / 2 / layout.tensor();
    return operations * (1 + SHORT_SEQUENCE / piece) / rate;
  }

  /** Returns the output layer and the loss, forward and backward; they stay in 16 bits. */
  double output() {
    double operations = 6.0 * model.embeddingWeights() / (gpu.matrix * cluster.operations());
    double bytes = software.framework().logitBytes * model.vocabulary();
    return tokens() / layout.tensor() * (operations + moving(bytes));
  }

  /** Returns what it takes to read or write so many bytes of the GPU's memory. */
  double moving(double bytes) {
    return bytes / (MEMORY * cluster.memoryRate());
  }

  private double matrices() {
    return tokens() * model.matrixOperations() / layout.tensor() / matrixRate();
  }

  private double matrixRate() {
    return gpu.matrix * cluster.operations() * (software.recipe().fp8() ? gpu.fp8 : 1);
  }

  private double activations() {
    double heads = (double) (model.heads() + model.keyHeads());
    double attention = heads * (model.headWidth() + model.valueWidth());
    double feedForward = (model.gated() ? 3 : 2) * model.activeFeedForward();
    double routed = routedShare() * model.active() * model.hidden();
    double stream =
        STREAM_BYTES * model.hidden() * (layout.sequenceParallel() ? 1 : layout.tensor());
    double bytes =
        software.framework().passes * (stream + 4 * (attention + feedForward))
            + (PERMUTE_BYTES + (hasExpertBiases() ? EXPERT_BIAS_BYTES : 0)) * routed;
    if (software.recipe().fp8()) {
      // Every rank of a tensor group casts the whole input of its products.
      double inputs = 4.0 * model.hidden() * layout.tensor() + 2 * routed;
      bytes += CAST_BYTES * (inputs + attention + feedForward);
    }
    return moving(tokens() / layout.tensor() * bytes);
  }

  /** No other family of the catalog has them. */
  private boolean hasExpertBiases() {
    return model.family().equals("gpt_oss");
  }

  /** Forward and backward. It does not grow with the tokens, so small micro-batches pay most. */
  private double weights() {
    double experts = routedShare() * model.experts() / layout.experts();
    return moving(software.framework().weightBytes * layout.layerWeights(model))
        + experts * EXPERT_SECONDS;
  }
}
