package dev.muster.trainer.gpt;

import dev.muster.trainer.optimizer.Layout;
import dev.muster.trainer.optimizer.ModelState;
import java.lang.foreign.MemorySegment;
import java.util.LinkedHashMap;
import java.util.List;
import org.bytedeco.pytorch.NoGradGuard;
import org.bytedeco.pytorch.Tensor;

/**
 * The parameters as leaves of PyTorch's graph. On the CPU they are views of the state's memory and
 * their gradients views of the buffer that is reduced over the group, so nothing is ever copied. On
 * a GPU they are copies, refreshed before a pass and their gradients fetched after it.
 */
final class TorchParameters {
  private final List<Layout.Slot> slots;
  private final List<MemorySegment> values;
  private final ComputeDevice processor;
  private final LeafParameters leaves;
  private final long[] boundAddresses;

  TorchParameters(ModelState state, ComputeDevice processor) {
    this(state.layout().slots(), state.bySlot(), processor);
  }

  /**
   * Over memory of any kind.
   *
   * @param values by slot
   */
  TorchParameters(List<Layout.Slot> slots, List<MemorySegment> values, ComputeDevice processor) {
    this.slots = slots;
    this.values = values;
    this.processor = processor;
    this.boundAddresses = new long[slots.size()];
    var made = new LinkedHashMap<String, Tensor>();
    for (int s = 0; s < slots.size(); s++) {
      Tensor leaf = processor.here(value(s));
      leaf.requires_grad_(true);
      made.put(slots.get(s).name(), leaf);
    }
    this.leaves = new LeafParameters(made);
  }

  LeafParameters leaves() {
    return leaves;
  }

  /** Before a pass: brings parameters up to date. */
  void refresh() {
    if (!processor.host()) {
      try (NoGradGuard guard = new NoGradGuard()) {
        for (int s = 0; s < slots.size(); s++) {
          leaf(s).copy_(value(s));
        }
      }
    }
  }

  /** Before a backward pass: gradients will be added into {@code gradients}. */
  void bind(List<MemorySegment> gradients) {
    for (int s = 0; s < gradients.size(); s++) {
      if (!processor.host()) {
        leaf(s).mutable_grad().put(new Tensor());
      } else if (boundAddresses[s] != gradients.get(s).address()) {
        // Each its own from_blob: a slice of one flat tensor would be a view, which PyTorch refuses
        // to detach in place.
        leaf(s)
            .mutable_grad()
            .put(Torch.view(gradients.get(s), Torch.FLOAT32, slots.get(s).shape()));
        boundAddresses[s] = gradients.get(s).address();
      }
    }
  }

  /** After a backward pass. */
  void collect(List<MemorySegment> gradients) {
    for (int s = 0; !processor.host() && s < gradients.size(); s++) {
      Tensor gradient = leaf(s).grad();
      if (gradient.defined()) { // that of an expert whom nobody asked is not
        Torch.view(gradients.get(s), Torch.FLOAT32, slots.get(s).shape())
            .add_(processor.toHost(gradient));
      }
    }
  }

  private Tensor leaf(int slot) {
    return leaves.get(slots.get(slot).name());
  }

  private Tensor value(int slot) {
    return Torch.view(values.get(slot), Torch.FLOAT32, slots.get(slot).shape());
  }

  void close() {
    leaves.close();
  }
}
