package dev.muster.trainer.gpt;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Operation;
import dev.muster.collectives.Slices;
import dev.muster.collectives.Stream;
import dev.muster.protocol.pipeline.Pipeline;
import dev.muster.protocol.pipeline.Schedule;
import dev.muster.protocol.pipeline.Task;
import dev.muster.trainer.ParallelGroups;
import dev.muster.trainer.RankCoordinates;
import dev.muster.trainer.device.BlockResidency.Use;
import dev.muster.trainer.device.DeviceMemoryNeed;
import dev.muster.trainer.device.TransferredBytes;
import dev.muster.trainer.optimizer.ModelShardLayout;
import dev.muster.trainer.optimizer.Weights;
import dev.muster.trainer.text.Windows;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.Tensor;

/**
 * The part of a byte-level GPT that one rank holds. The rank computes each matmul together with the
 * other ranks of its stage, and the pass through all layers together with the neighbouring stages.
 * One thread.
 */
public final class GptStage implements AutoCloseable {
  /** Stands for all of a device's memory. */
  public static final long ALL = Long.MAX_VALUE;

  private final GptConfig config;
  private final RankCoordinates coordinates;
  private final Weights weights;
  private final int microBatches;
  private final int time; // tokens of each sequence whose activations go from stage to stage
  private final ComputeDevice processor;
  private final Operands operands;
  private final Layers layers;
  private final SequenceParallelism sequence;
  private final Arena arena = Arena.ofShared();
  private final Batch[] batches;
  private final boolean[] counts; // whether a micro-batch has samples
  private final ChunkPass[][] visits; // by chunk and micro-batch
  private final Deque<MemorySegment> freeBuffers = new ArrayDeque<>(); // for receiving tensors
  private final Map<Integer, Order> orders = new HashMap<>(); // by number of micro-batches
  private MemorySegment twin = MemorySegment.NULL;
  private ParallelGroups groups;

  /**
   * The schedule for a number of micro-batches.
   *
   * @param uses the uses of blocks, in execution order
   */
  private record Order(List<Task> tasks, List<Use> uses) {}

  /**
   * Creates a stage on the configured device.
   *
   * @param deviceBytes the bytes that parameters and gradients may take, see {@link #room}; {@link
   *     #ALL}: no limit. On a CPU they are copied within the host's memory, as to a device
   */
  public GptStage(
      GptConfig config,
      RankCoordinates coordinates,
      Weights weights,
      int microBatches,
      long deviceBytes) {
    this(config, coordinates, weights, microBatches, deviceBytes, processor(config));
  }

  GptStage(
      GptConfig config,
      RankCoordinates coordinates,
      Weights weights,
      int microBatches,
      long deviceBytes,
      ComputeDevice processor) {
    this.config = config;
    this.coordinates = coordinates;
    this.weights = weights;
    this.microBatches = microBatches;
    final int computed = config.context() / coordinates.window().of();
    this.time = computed / coordinates.sequence().of();
    this.processor = processor;
    this.operands =
        processor.host() && deviceBytes == ALL
            ? new HostOperands(weights)
            : new DeviceOperands(weights, processor, deviceBytes);
    this.layers = new Layers(operands.leaves(), config, processor);
    this.sequence = new SequenceParallelism(coordinates.sequence(), processor);
    this.batches = new Batch[microBatches];
    Arrays.setAll(batches, _ -> new Batch(arena, coordinates.window().own() * computed, computed));
    this.counts = new boolean[microBatches];
    this.visits = new ChunkPass[coordinates.chunks()][microBatches];
    for (var chunk : visits) {
      Arrays.setAll(chunk, _ -> new ChunkPass());
    }
  }

  /** Returns the shard that a rank with these coordinates holds. */
  public static ModelShardLayout part(GptConfig config, RankCoordinates coordinates) {
    return GptShard.of(config, coordinates);
  }

  private static ComputeDevice processor(GptConfig config) {
    NativeLibraries.unpack();
    return ComputeDevice.of(config.device());
  }

  /**
   * Returns the device memory for the parameters and gradients of a rank with these coordinates.
   */
  public static DeviceMemoryNeed room(GptConfig config, RankCoordinates coordinates) {
    return DeviceOperands.room(part(config, coordinates).layout().slots());
  }

  /** Returns the bytes moved between the host's memory and the device so far. */
  public TransferredBytes moved() {
    return operands.moved();
  }

  /** Takes the communicators of a new group. */
  public void joined(ParallelGroups ranks) {
    groups = ranks;
    operands.joined();
  }

  /**
   * Runs the forward and backward passes, together with all ranks of the replica, which pass the
   * same samples.
   *
   * @param most the most samples that any replica has: all replicas make as many passes, if need be
   *     without samples
   * @param scale factor of each sequence's mean loss
   * @return on the last stage the sum over the samples of scale × mean nats per token, otherwise 0
   */
  public double gradients(Windows windows, long[] samples, int most, double scale) {
    int parts = Math.min(microBatches, most);
    if (coordinates.chunks() > 1) {
      parts = Math.ceilDiv(parts, coordinates.stages()) * coordinates.stages();
    }
    for (int part = 0; part < parts; part++) {
      load(part, windows, samples, Slices.of(samples.length, part, parts));
    }
    double loss = 0;
    try {
      var order = orders.computeIfAbsent(parts, this::order);
      operands.begin(order.uses());
      for (var task : order.tasks()) {
        loss += done(task, scale);
      }
      operands.end();
    } finally {
      release();
    }
    return loss;
  }

  private Order order(int parts) {
    var pipeline = new Pipeline(coordinates.stages(), coordinates.chunks(), parts);
    var tasks = Schedule.ONE_FORWARD_ONE_BACKWARD.tasks(pipeline).get(coordinates.stage());
    return new Order(tasks, tasks.stream().flatMap(this::uses).toList());
  }

  private java.util.stream.Stream<Use> uses(Task task) {
    return switch (task) {
      case Task.Forward(int chunk, _) -> uses(chunk, false).stream();
      case Task.Backward(int chunk, _) -> uses(chunk, true).reversed().stream();
      default -> java.util.stream.Stream.empty();
    };
  }

  private List<Use> uses(int chunk, boolean back) {
    int[] blocks = GptShard.blocks(config, coordinates, chunk);
    return IntStream.range(blocks[0], blocks[1]).mapToObj(block -> new Use(block, back)).toList();
  }

  /** Runs a task, and returns its contribution to the loss. */
  private double done(Task task, double scale) {
    int batch = task.microBatch();
    var visit = visits[task.chunk()][batch];
    switch (task) {
      case Task.Forward(int chunk, _) -> {
        return forward(visit, chunk, batch, scale);
      }
      case Task.Backward(int chunk, _) -> backward(visit, chunk, batch);
      case Task.Weights _ ->
          throw new IllegalStateException("the backward pass is a single task here: " + task);
      case Task.Take(_, _, int from, boolean gradient) -> {
        var memory = taken(batch, from);
        if (gradient) {
          visit.gradient = memory;
        } else {
          visit.activation = memory;
        }
      }
      case Task.Give(_, _, int to, boolean gradient) -> {
        give(visit.result, to);
        if (gradient) {
          release(visit);
        }
      }
    }
    return 0;
  }

  /** A share without samples takes a dummy sample that does not count. */
  private void load(int batch, Windows windows, long[] samples, Slices share) {
    counts[batch] = share.count() > 0;
    batches[batch].load(
        windows,
        counts[batch]
            ? Arrays.copyOfRange(samples, (int) share.from(), (int) share.to())
            : new long[] {0});
  }

  /**
   * Runs only the forward pass, together with all ranks of the replica, which pass the same
   * samples.
   *
   * @param passes the number of passes that all replicas make
   * @return on the last stage the nats of all tokens that this rank computes, otherwise 0
   */
  public double nats(Windows windows, long[] samples, int passes) {
    double nats = 0;
    int stages = coordinates.stages();
    operands.changed();
    operands.begin(
        IntStream.range(0, coordinates.chunks())
            .boxed()
            .flatMap(chunk -> uses(chunk, false).stream())
            .toList());
    for (int pass = 0; pass < passes; pass++) {
      load(0, windows, samples, Slices.of(samples.length, pass, passes));
      for (int chunk = 0; chunk < coordinates.chunks(); chunk++) {
        var visit = visits[chunk][0];
        try {
          if (!first(chunk)) {
            visit.activation = taken(0, (coordinates.stage() + stages - 1) % stages);
          }
          nats += forward(visit, chunk, 0, config.context());
          if (!last(chunk)) {
            give(visit.result, (coordinates.stage() + 1) % stages);
          }
        } finally {
          release(visit);
        }
      }
    }
    operands.changed();
    return nats;
  }

  private boolean first(int chunk) {
    return coordinates.first() && chunk == 0;
  }

  private boolean last(int chunk) {
    return coordinates.last() && chunk == coordinates.chunks() - 1;
  }

  private double forward(ChunkPass visit, int chunk, int batch, double scale) {
    double each = counts[batch] ? scale / config.context() : 0;
    var pass =
        new StagePass(
            config, layers, sequence, operands, coordinates, groups, batches[batch], each);
    visit.pass = pass;
    Tensor x = first(chunk) ? pass.embedded() : view(visit.activation, batch);
    int[] blocks = GptShard.blocks(config, coordinates, chunk);
    for (int block = blocks[0]; block < blocks[1]; block++) {
      x = pass.block(x, block);
    }
    if (last(chunk)) {
      return pass.loss(x);
    }
    visit.result = processor.toHost(x.detach());
    return 0;
  }

  private void backward(ChunkPass visit, int chunk, int batch) {
    Tensor input = visit.pass.backward(last(chunk) ? null : view(visit.gradient, batch));
    if (first(chunk)) {
      release(visit);
    } else {
      visit.result = processor.toHost(input);
    }
  }

  private void release() {
    for (var chunk : visits) {
      Arrays.stream(chunk).forEach(this::release);
    }
  }

  private void release(ChunkPass visit) {
    if (visit.pass != null) {
      visit.pass.close();
    }
    for (var memory : new MemorySegment[] {visit.activation, visit.gradient}) {
      if (memory != null) {
        freeBuffers.push(memory);
      }
    }
    visit.pass = null;
    visit.activation = null;
    visit.gradient = null;
    visit.result = null;
  }

  private MemorySegment taken(int batch, int from) {
    var memory = freeBuffers.isEmpty() ? MemorySegment.NULL : freeBuffers.pop();
    if (memory.byteSize() < bytes(batch)) {
      memory = arena.allocate(bytes(batch), 64);
    }
    exchange(new Operation.Receive(Buffer.float32(memory.asSlice(0, bytes(batch))), from));
    return memory;
  }

  private void give(Tensor result, int to) {
    exchange(new Operation.Send(Buffer.float32(Torch.memory(result)), to));
  }

  private void exchange(Operation operation) {
    groups.pipeline().run(operation, Stream.NONE).await();
  }

  private long bytes(int batch) {
    return (long) batches[batch].samples() * time * config.width() * Float.BYTES;
  }

  private Tensor view(MemorySegment memory, int batch) {
    return processor.here(
        Torch.view(memory, Torch.FLOAT32, batches[batch].samples(), time, config.width()));
  }

  /**
   * To be called after the last gradients of a step: first and last stage may hold the same token
   * embedding, each with the gradient of its own use.
   */
  public void complete() {
    operands.changed(); // before the next pass
    boolean twins = coordinates.layers().cut() && config.style().tied();
    if (!twins || !coordinates.first() && !coordinates.last()) {
      return;
    }
    var own = weights.gradients().get(embedding());
    if (twin.byteSize() != own.byteSize()) {
      twin = arena.allocate(own.byteSize(), 64);
    }
    int other = coordinates.first() ? coordinates.stages() - 1 : 0;
    exchange(new Operation.SendReceive(Buffer.float32(own), other, Buffer.float32(twin), other));
    long elements = own.byteSize() / Float.BYTES;
    try (var scope = new PointerScope()) {
      Torch.view(own, Torch.FLOAT32, elements).add_(Torch.view(twin, Torch.FLOAT32, elements));
    }
  }

  private int embedding() {
    for (int slot = 0; slot < weights.slots().size(); slot++) {
      if (weights.slots().get(slot).name().equals("embedding.weight")) {
        return slot;
      }
    }
    throw new IllegalStateException("this stage has no vectors of bytes: " + coordinates);
  }

  @Override
  public void close() {
    operands.close();
    layers.close();
    sequence.close();
    arena.close();
  }
}
