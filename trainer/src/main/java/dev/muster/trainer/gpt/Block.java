package dev.muster.trainer.gpt;

import java.util.function.Consumer;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.global.torch;

/**
 * One pre-norm transformer block over {@code x float32[batch, time, width]}: causal self-attention,
 * then a wide layer or some of many, each added to the residual stream.
 */
final class Block {
  private final Layers layers;
  private final GptConfig config;
  private final String prefix;
  private final Consumer<Tensor> crowding;

  /**
   * Over parameters of a whole model.
   *
   * @param crowding told in each pass what crowded experts add to the loss
   */
  Block(Layers layers, GptConfig config, int index, Consumer<Tensor> crowding) {
    this.layers = layers;
    this.config = config;
    this.crowding = crowding;
    this.prefix = prefix(index);
  }

  /** What the names of a block's parameters begin with. */
  static String prefix(int index) {
    return "blocks." + index + ".";
  }

  Tensor forward(Tensor x) {
    Tensor normed = layers.norm(x, prefix + "norm1.");
    Tensor attended =
        layers.plus(x.add(layers.attention(normed, prefix)), prefix + "projection.bias");
    Tensor next = config.style().parallel() ? normed : layers.norm(attended, prefix + "norm2.");
    return layers.plus(attended.add(wide(next)), prefix + "contract.bias");
  }

  private Tensor wide(Tensor x) {
    return config.experts().any()
        ? experts(x.reshape(-1, config.width())).view(-1, config.context(), config.width())
        : layers.wide(x, prefix);
  }

  /** Each byte goes through those that the gate says. */
  private Tensor experts(Tensor x) {
    var gate = new ExpertGate(config, layers.processor(), x, layers.get(prefix + "gate.weight"));
    crowding.accept(gate.crowding);
    Tensor out = torch.zeros_like(x);
    for (int expert = 0; expert < config.experts().count(); expert++) {
      int own = expert;
      var routes = gate.routes.stream().filter(route -> route.expert() == own).toList();
      if (!routes.isEmpty()) {
        Tensor bytes = gate.bytes(routes);
        Tensor made = layers.expert(layers.processor().rows(x, bytes), prefix, expert);
        out = out.index_add(0, bytes, made.mul(gate.weights(gate.weights, routes)));
      }
    }
    return out;
  }
}
