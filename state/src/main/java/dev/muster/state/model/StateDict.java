package dev.muster.state.model;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/** A mapping from keys to tensors in a checkpoint, merged over all ranks that saved some of it. */
final class StateDict {
  /** By key, as the saved object named them. */
  final Map<String, Entry> tensors = new TreeMap<>();

  /** Keys whose values are not tensors, such as {@code _extra_state}. */
  final Set<String> others = new TreeSet<>();

  /** Paths of its DistributedDataParallel and DataParallel modules; null if not recorded. */
  Set<String> dataParallel;

  /** Why the dict cannot be exported; null if it can. */
  String obstacle;

  /** Whether the checkpoint records that no optimizer trains the model. */
  boolean isUntrained;

  /** Whether the dict is known to belong to a {@code torch.nn.Module}. */
  boolean module;

  /**
   * One tensor.
   *
   * @param stored its name in the checkpoint
   * @param shape as the script had it; the checkpoint may hold a scalar as a vector
   * @param dtype PyTorch's name for its type; empty for a Java trainer
   * @param strides as in {@code Export.Tensor}
   */
  record Entry(String stored, List<Long> shape, String dtype, List<Long> strides) {
    Entry(String stored, List<Long> shape, String dtype) {
      this(stored, shape, dtype, List.of());
    }
  }
}
