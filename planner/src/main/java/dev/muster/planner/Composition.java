package dev.muster.planner;

import java.util.List;

/**
 * What a model consists of when its layers are not all alike, or not of the usual kind: shared
 * experts, dense layers among those with experts, latent attention, state-space blocks.
 *
 * @param family the {@code model_type} of its language model, such as {@code qwen3}
 * @param parameters the parameter count of the whole model, with biases, norms and a vision tower
 * @param embedding weights of the token embedding
 * @param linears the linear layers within the repeated layers, without the output layer
 * @param expertLayers layers that have routed experts
 * @param attentionLayers layers that compute attention scores
 * @param valueWidth the width of one head's values; latent attention has narrower values than keys
 */
public record Composition(
    String family,
    long parameters,
    long embedding,
    List<LinearLayer> linears,
    int expertLayers,
    int attentionLayers,
    int valueWidth) {

  /** Copies the list. */
  public Composition {
    linears = List.copyOf(linears);
  }

  long weights(LinearLayer.Role role) {
    return linears.stream().filter(l -> l.role() == role).mapToLong(LinearLayer::weights).sum();
  }

  long usedWeights(LinearLayer.Role role) {
    return linears.stream().filter(l -> l.role() == role).mapToLong(LinearLayer::usedWeights).sum();
  }
}
