package dev.muster.planner;

/**
 * What a transformer is made of, as far as time and memory depend on it.
 *
 * @param hidden width of the stream between layers
 * @param headWidth of one attention head; heads × headWidth may differ from {@code hidden}
 * @param keyHeads heads of keys and values, fewer than {@code heads} with grouped queries
 * @param feedForward width within the feed-forward block, of one expert
 * @param gated whether that block has a third matrix (SwiGLU and its kin)
 * @param tied whether the output uses the matrix of the embedding
 * @param experts in each layer, 1: none
 * @param active experts that a token goes through
 * @param crossLayers layers that also attend to another sequence, as those of a decoder behind an
 *     encoder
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
    int crossLayers) {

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

  /** The same trained on sequences of this length. */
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
        crossLayers);
  }

  /** Weights of the attention's matrices in one layer; in the mean, where some attend twice. */
  public long attentionWeights() {
    long one = (long) hidden * headWidth * (2L * heads + 2L * keyHeads);
    return one + one * crossLayers / layers;
  }

  /** Weights of one feed-forward block, of one expert. */
  public long blockWeights() {
    return (gated ? 3L : 2L) * hidden * feedForward;
  }

  /** All weights of a layer, with biases and norms where models of its kind have them. */
  public long layerWeights() {
    long router = experts == 1 ? 0 : (long) hidden * experts;
    long small = gated ? 2L * hidden : 9L * hidden + feedForward;
    return attentionWeights() + experts * blockWeights() + router + small;
  }

  /** Of those, what ranks can share out that have different experts; 0: there are none. */
  public long expertWeights() {
    return experts == 1 ? 0 : experts * blockWeights();
  }

  /** Of the embedding; the output's own matrix, where it has one, is as large. */
  public long embeddingWeights() {
    return (long) vocabulary * hidden;
  }

  /** All parameters; positions count where they are learnt. */
  public long parameters() {
    long positions = gated ? 0 : (long) sequence * hidden;
    return layers * layerWeights() + embeddingWeights() * (tied ? 1 : 2) + positions;
  }

  /**
   * Operations of the matrix products of a layer for a token, forward, without attention scores.
   */
  public double matrixOperations() {
    return 2.0 * (attentionWeights() + active * blockWeights());
  }

  /** Operations of attention scores and their use, for a token, forward. */
  public double scoreOperations() {
    return 4.0 * sequence * heads * headWidth;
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
