package dev.muster.planner;

import dev.muster.planner.LinearLayer.Role;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * What a transformer is made of, as far as time and memory depend on it. Where its layers differ,
 * what is said of one layer is the mean over all.
 *
 * @param hidden width of the stream between layers
 * @param headWidth the width of one attention head; heads × headWidth may differ from {@code
 *     hidden}
 * @param keyHeads heads of keys and values, fewer than {@code heads} with grouped queries
 * @param feedForward width within the feed-forward block, of one expert
 * @param gated whether that block has a third matrix (SwiGLU and its kin)
 * @param tied whether the output uses the matrix of the embedding
 * @param experts in each layer, 1: none
 * @param active experts that a token goes through
 * @param crossLayers layers that also attend to another sequence, as those of a decoder behind an
 *     encoder
 * @param composition empty: all layers are alike, and the sizes above say everything
 */
public record TransformerSpec(
    String name,
    int layers,
    int hidden,
    int heads,
    int headWidth,
    int keyHeads,
    int feedForward,
    boolean gated,
    int vocabulary,
    int sequence,
    boolean tied,
    int experts,
    int active,
    int crossLayers,
    Optional<Composition> composition) {

  /** Checks what would give impossible figures. */
  public TransformerSpec {
    positive("layers", layers);
    positive("hidden", hidden);
    positive("heads", heads);
    positive("head-width", headWidth);
    positive("key-heads", keyHeads);
    positive("feed-forward", feedForward);
    positive("vocabulary", vocabulary);
    positive("sequence", sequence);
    positive("experts", experts);
    positive("active", active);
    if (heads % keyHeads != 0) {
      throw new IllegalArgumentException(
          "%s: %d heads do not divide among %d key/value heads".formatted(name, heads, keyHeads));
    }
    if (active > experts) {
      throw new IllegalArgumentException(
          "%s: a token goes through %d of %d experts".formatted(name, active, experts));
    }
  }

  /** A model whose layers are all alike. */
  public TransformerSpec(
      String name,
      int layers,
      int hidden,
      int heads,
      int headWidth,
      int keyHeads,
      int feedForward,
      boolean gated,
      int vocabulary,
      int sequence,
      boolean tied,
      int experts,
      int active,
      int crossLayers) {
    this(
        name,
        layers,
        hidden,
        heads,
        headWidth,
        keyHeads,
        feedForward,
        gated,
        vocabulary,
        sequence,
        tied,
        experts,
        active,
        crossLayers,
        Optional.empty());
  }

  private static void positive(String what, int value) {
    if (value < 1) {
      throw new IllegalArgumentException("%s must be at least 1: %d".formatted(what, value));
    }
  }

  /** As GPT-2 and GPT-3 are built, with four times the width in the feed-forward block. */
  public static TransformerSpec gpt(
      String name, int layers, int hidden, int heads, int vocabulary, int sequence) {
    if (hidden % heads != 0) {
      throw new IllegalArgumentException(
          "%s: a width of %d does not divide into %d heads".formatted(name, hidden, heads));
    }
    return new TransformerSpec(
        name,
        layers,
        hidden,
        heads,
        hidden / heads,
        heads,
        4 * hidden,
        false,
        vocabulary,
        sequence,
        true,
        1,
        1,
        0);
  }

  /** Returns this model with another sequence length. */
  public TransformerSpec over(int length) {
    return new TransformerSpec(
        name,
        layers,
        hidden,
        heads,
        headWidth,
        keyHeads,
        feedForward,
        gated,
        vocabulary,
        length,
        tied,
        experts,
        active,
        crossLayers,
        composition);
  }

  /** Returns the same sizes with what the model really consists of. */
  public TransformerSpec with(Composition parts) {
    return new TransformerSpec(
        name,
        layers,
        hidden,
        heads,
        headWidth,
        keyHeads,
        feedForward,
        gated,
        vocabulary,
        sequence,
        tied,
        experts,
        active,
        crossLayers,
        Optional.of(parts));
  }

  /** Weights of the attention's matrices in one layer; in the mean, where some attend twice. */
  public long attentionWeights() {
    if (composition.isPresent()) {
      return composition.get().weights(Role.ATTENTION) / layers;
    }
    long one = (long) hidden * headWidth * (2L * heads + 2L * keyHeads);
    return one + one * crossLayers / layers;
  }

  /** Weights of one feed-forward block, of one expert. */
  public long blockWeights() {
    return (gated ? 3L : 2L) * hidden * feedForward;
  }

  /**
   * All weights of a layer, with biases and norms where models of its kind have them. A counted
   * model's vision tower is spread over its layers.
   */
  public long layerWeights() {
    if (composition.isPresent()) {
      return (parameters() - embeddingWeights() * (tied ? 1 : 2)) / layers;
    }
    long router = experts == 1 ? 0 : (long) hidden * experts;
    long small = gated ? 2L * hidden : 9L * hidden + feedForward;
    return attentionWeights() + experts * blockWeights() + router + small;
  }

  /** Returns the weights of one layer that expert parallelism can shard; 0 without experts. */
  public long expertWeights() {
    if (composition.isPresent()) {
      return composition.get().weights(Role.EXPERT) / layers;
    }
    return experts == 1 ? 0 : experts * blockWeights();
  }

  /** Returns the number of embedding weights; an untied output matrix has as many. */
  public long embeddingWeights() {
    return composition.isPresent() ? composition.get().embedding() : (long) vocabulary * hidden;
  }

  /** All parameters; positions count where they are learnt. */
  public long parameters() {
    if (composition.isPresent()) {
      return composition.get().parameters();
    }
    long positions = gated ? 0 : (long) sequence * hidden;
    return layers * layerWeights() + embeddingWeights() * (tied ? 1 : 2) + positions;
  }

  /** Returns the {@code model_type} of the model, or of the family that it is built like. */
  public String family() {
    return composition.map(Composition::family).orElse(gated ? "llama" : "gpt2");
  }

  /** Returns the parameters without the routed experts that a token does not go through. */
  public long activeParameters() {
    return parameters() - layers * expertWeights() / experts * (experts - active);
  }

  /** Returns the number of layers that have routed experts; the others are dense. */
  public int expertLayers() {
    return composition.map(Composition::expertLayers).orElse(experts == 1 ? 0 : layers);
  }

  /** Returns the number of layers that compute attention scores. */
  public int attentionLayers() {
    return composition.map(Composition::attentionLayers).orElse(layers);
  }

  /** Returns the width of one head's values; {@link #headWidth} is that of queries and keys. */
  public int valueWidth() {
    return composition.isPresent() ? composition.get().valueWidth() : headWidth;
  }

  /** Returns the summed width of the routed experts that a token goes through in a layer. */
  public double routedFeedForward() {
    return (double) feedForward * active * expertLayers() / layers;
  }

  /** Returns the same with shared experts and dense feed-forward blocks. */
  public double activeFeedForward() {
    if (composition.isEmpty()) {
      return (double) feedForward * active;
    }
    double dense = composition.get().usedWeights(Role.FEED_FORWARD);
    return routedFeedForward() + dense / (gated ? 3 : 2) / hidden / layers;
  }

  /** Returns the linear layers that LoRA can adapt, without the output layer and vision tower. */
  public List<LinearLayer> linears() {
    if (composition.isPresent()) {
      return composition.get().linears();
    }
    var all = new ArrayList<LinearLayer>();
    long times = (long) layers + crossLayers;
    all.add(new LinearLayer("q_proj", Role.ATTENTION, hidden, heads * headWidth, times, times));
    all.add(new LinearLayer("k_proj", Role.ATTENTION, hidden, keyHeads * headWidth, times, times));
    all.add(new LinearLayer("v_proj", Role.ATTENTION, hidden, keyHeads * headWidth, times, times));
    all.add(new LinearLayer("o_proj", Role.ATTENTION, heads * headWidth, hidden, times, times));
    var role = experts == 1 ? Role.FEED_FORWARD : Role.EXPERT;
    long count = (long) layers * experts;
    long uses = (long) layers * active;
    if (gated) {
      all.add(new LinearLayer("gate_proj", role, hidden, feedForward, count, uses));
    }
    all.add(new LinearLayer("up_proj", role, hidden, feedForward, count, uses));
    all.add(new LinearLayer("down_proj", role, feedForward, hidden, count, uses));
    if (experts > 1) {
      all.add(new LinearLayer("router", Role.ROUTER, hidden, experts, layers, layers));
    }
    return List.copyOf(all);
  }

  /**
   * Operations of the matrix products of a layer for a token, forward, without attention scores.
   */
  public double matrixOperations() {
    if (composition.isPresent()) {
      var parts = composition.get();
      long dense = parts.usedWeights(Role.ATTENTION) + parts.usedWeights(Role.FEED_FORWARD);
      return 2.0 * (dense + parts.usedWeights(Role.EXPERT)) / layers;
    }
    return 2.0 * (attentionWeights() + active * blockWeights());
  }

  /** Operations of attention scores and their use, for a token, forward. */
  public double scoreOperations() {
    return 2.0 * sequence * heads * (headWidth + valueWidth()) * attentionLayers() / layers;
  }

  /**
   * Operations that one token costs in training, as papers count them.
   *
   * @param recomputed whether the second forward pass of recomputed activations counts as well
   */
  public double operationsPerToken(boolean recomputed) {
    double layer = matrixOperations() + scoreOperations();
    double output = 2.0 * embeddingWeights();
    return (recomputed ? 4 : 3) * layers * layer + 3 * output;
  }
}
