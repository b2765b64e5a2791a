package dev.muster.trainer.gpt;

import java.util.LinkedHashMap;
import java.util.Map;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorOptional;

/** Parameters by name, as leaves of PyTorch's graph. */
final class LeafParameters implements AutoCloseable {
  private final Map<String, Tensor> leaves;
  private final Map<String, TensorOptional> optionals = new LinkedHashMap<>();
  private final TensorOptional none = new TensorOptional();

  LeafParameters(Map<String, Tensor> leaves) {
    this.leaves = Map.copyOf(leaves);
    leaves.forEach((name, leaf) -> optionals.put(name, new TensorOptional(leaf)));
  }

  Tensor get(String name) {
    return leaves.get(name);
  }

  boolean has(String name) {
    return leaves.containsKey(name);
  }

  /** As the type PyTorch wants for arguments that may be missing, which this one may be. */
  TensorOptional optional(String name) {
    return optionals.getOrDefault(name, none);
  }

  @Override
  public void close() {
    none.close();
    optionals.values().forEach(TensorOptional::close);
    leaves.values().forEach(Tensor::close);
  }
}
