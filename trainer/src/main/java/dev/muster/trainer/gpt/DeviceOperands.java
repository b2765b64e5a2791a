package dev.muster.trainer.gpt;

import dev.muster.trainer.device.BlockResidency;
import dev.muster.trainer.device.BlockResidency.Use;
import dev.muster.trainer.device.DeviceMemoryNeed;
import dev.muster.trainer.device.TransferredBytes;
import dev.muster.trainer.optimizer.Layout;
import dev.muster.trainer.optimizer.ModelShardLayout.Unit;
import dev.muster.trainer.optimizer.Weights;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.Tensor;

/**
 * On a device a model computes with copies, for which there may be less room than they need: {@link
 * BlockResidency} says which blocks stay. The host keeps parameters, gradients and moments.
 *
 * <p>PyTorch's graph remembers parameters from the way forward to the way back, and a block may lie
 * elsewhere by then. So its tensors are views of one storage, which is told where the block lies.
 */
final class DeviceOperands implements Operands {
  private static final int ALIGNED_FLOATS = 16;

  private final Weights weights;
  private final ComputeDevice processor;
  private final DeviceMemoryNeed room;
  private final Tensor memory; // of the ends, of their gradients, then the places
  private final BlockResidency places;
  private final Map<Integer, Block> blocks = new HashMap<>();
  private final LeafParameters leaves;
  private boolean endsAreThere;
  private long there;
  private long back;

  /** Consecutive memory of the host, and where it begins in that of a block, in floats. */
  private record Stretch(long address, long from, long floats) {
    private Tensor host() {
      return Torch.view(MemorySegment.ofAddress(address), Torch.FLOAT32, floats);
    }

    private Tensor of(Tensor block) {
      return block.narrow(0, from, floats);
    }
  }

  /** Parameters that move together, one after the other. */
  private final class Block {
    private final List<Integer> slots = new ArrayList<>();
    private final List<Long> starts = new ArrayList<>();
    private long floats;
    private Tensor values;
    private Tensor gradients;
    private List<Stretch> given; // where the host has the values
    private List<Stretch> taken; // and the gradients

    private void add(int slot) {
      slots.add(slot);
      starts.add(floats);
      floats += aligned(weights.slots().get(slot));
    }

    private List<Stretch> stretches(List<MemorySegment> host) {
      var found = new ArrayList<Stretch>();
      for (int at = 0; at < slots.size(); at++) {
        long address = host.get(slots.get(at)).address();
        long own = aligned(weights.slots().get(slots.get(at)));
        var last = found.isEmpty() ? null : found.getLast();
        if (last != null && last.address + last.floats * Float.BYTES == address) {
          found.removeLast();
          found.add(new Stretch(last.address, last.from, last.floats + own));
        } else {
          found.add(new Stretch(address, starts.get(at), own));
        }
      }
      return found;
    }

    private Tensor view(Tensor flat, int at) {
      var slot = weights.slots().get(slots.get(at));
      return flat.narrow(0, starts.get(at), slot.count()).view(slot.shape()).detach();
    }

    private void leaves(Map<String, Tensor> made) {
      values = processor.empty(floats);
      gradients = processor.empty(floats);
      for (int at = 0; at < slots.size(); at++) {
        Tensor leaf = view(values, at).requires_grad_(true);
        leaf.mutable_grad().put(view(gradients, at));
        made.put(weights.slots().get(slots.get(at)).name(), leaf);
      }
      Torch.point(values, memory);
      Torch.point(gradients, memory);
    }

    private void arrive(Tensor at) {
      given.forEach(stretch -> stretch.of(at).copy_(stretch.host()));
      Torch.point(values, at);
      there += floats * Float.BYTES;
    }

    private void clear(Tensor at) {
      at.zero_();
      Torch.point(gradients, at);
    }

    private void leave() {
      taken.forEach(stretch -> stretch.host().add_(processor.toHost(stretch.of(gradients))));
      back += floats * Float.BYTES;
    }
  }

  /**
   * Creates operands that are device copies of {@code weights}.
   *
   * @param bytes the device memory that they may take, at least {@link DeviceMemoryNeed#least}
   */
  DeviceOperands(Weights weights, ComputeDevice processor, long bytes) {
    this.weights = weights;
    this.processor = processor;
    this.room = room(weights.slots());
    int count = room.places(bytes);
    this.places = new BlockResidency(count);
    this.memory = memory(processor, 2 * room.ends() + count * room.block());
    for (int slot = 0; slot < weights.slots().size(); slot++) {
      int block = GptShard.block(weights.slots().get(slot).name());
      blocks.computeIfAbsent(block, _ -> new Block()).add(slot);
    }
    var made = new HashMap<String, Tensor>();
    blocks
        .values()
        .forEach(block -> {
          block.leaves(made);
          block.given = block.stretches(weights.values());
        });
    this.leaves = new LeafParameters(made);
  }

  private static Tensor memory(ComputeDevice processor, long bytes) {
    try {
      return processor.empty(bytes / Float.BYTES);
    } catch (RuntimeException e) {
      throw new IllegalStateException(
          ("the device has no room for parameters and gradients: MiB=%d; give them less with"
                  + " -Dmuster.worker.settings.device-memory=MiB: %s")
              .formatted(bytes >> 20, e.getMessage()),
          e);
    }
  }

  /** What these need of a device. */
  static DeviceMemoryNeed room(List<Layout.Slot> slots) {
    var bytes = new TreeMap<Integer, Long>();
    for (var slot : slots) {
      bytes.merge(GptShard.block(slot.name()), aligned(slot) * Float.BYTES, Long::sum);
    }
    Long ends = bytes.remove(Unit.ENDS);
    long largest = bytes.values().stream().mapToLong(Long::longValue).max().orElseThrow();
    return new DeviceMemoryNeed(ends == null ? 0 : ends, largest, bytes.size());
  }

  private static long aligned(Layout.Slot slot) {
    return Math.ceilDiv(slot.count(), ALIGNED_FLOATS) * (long) ALIGNED_FLOATS;
  }

  @Override
  public LeafParameters leaves() {
    return leaves;
  }

  @Override
  public void joined() {
    blocks.values().forEach(block -> block.taken = block.stretches(weights.gradients()));
    changed();
  }

  @Override
  public void changed() {
    places.clear();
    endsAreThere = false;
  }

  @Override
  public void begin(List<Use> order) {
    places.follow(order);
    var ends = blocks.get(Unit.ENDS);
    if (ends == null) {
      return;
    }
    try (var _ = new PointerScope()) {
      if (!endsAreThere) {
        ends.arrive(memory.narrow(0, 0, ends.floats));
        endsAreThere = true;
      }
      ends.clear(memory.narrow(0, ends.floats, ends.floats));
    }
  }

  private Tensor place(int number, Block block) {
    long from = (2 * room.ends() + number * room.block()) / Float.BYTES;
    return memory.narrow(0, from, block.floats);
  }

  @Override
  public void take(int block) {
    weights.take(block);
    var seat = places.take(block);
    var own = blocks.get(block);
    try (var _ = new PointerScope()) {
      if (seat.comes()) {
        own.arrive(place(seat.parameters(), own));
      }
      if (seat.gradients() != BlockResidency.NONE) {
        own.clear(place(seat.gradients(), own));
      }
    }
  }

  @Override
  public void complete(int block) {
    leave(block);
    weights.complete(block);
  }

  @Override
  public void end() {
    if (blocks.containsKey(Unit.ENDS)) {
      leave(Unit.ENDS);
    }
  }

  private void leave(int block) {
    try (var _ = new PointerScope()) {
      blocks.get(block).leave();
    }
  }

  @Override
  public TransferredBytes moved() {
    return new TransferredBytes(there, back);
  }

  @Override
  public void close() {
    leaves.close();
    blocks
        .values()
        .forEach(block -> {
          block.values.close();
          block.gradients.close();
        });
    memory.close();
  }
}
