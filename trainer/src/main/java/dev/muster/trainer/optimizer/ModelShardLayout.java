package dev.muster.trainer.optimizer;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import dev.muster.collectives.DType;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.stream.IntStream;

/**
 * The part of a model's parameters that one rank holds, while others hold the rest.
 *
 * @param layout the layout of the parameters that the rank holds, in one flat buffer
 * @param slices what each slot there is of the whole
 */
public record ModelShardLayout(Layout layout, List<Slice> slices) {
  /**
   * A box of one parameter.
   *
   * @param whole the parameter as a model in one piece has it
   * @param shape the shape of the whole parameter; its first dimension may be split in two
   * @param box {@code [from, to)} per dimension
   * @param everywhere whether all ranks hold it in full
   * @param counted whether this rank, of all that hold the same box of one copy, adds it to the
   *     norm of the gradients
   * @param unit what uses it
   */
  public record Slice(
      Layout.Slot whole,
      long[] shape,
      long[][] box,
      boolean everywhere,
      boolean counted,
      Unit unit) {
    private long[] extents() {
      return IntStream.range(0, box.length).mapToLong(d -> box[d][1] - box[d][0]).toArray();
    }
  }

  /**
   * Parameters that are used together.
   *
   * @param block the index of the model's block; {@link #ENDS} before and behind all blocks
   * @param experts whether they are those of its experts, which fewer ranks compute with
   */
  public record Unit(int block, boolean experts) {
    public static final int ENDS = -1;
  }

  /** Lays slices out one after the other. */
  public static ModelShardLayout of(List<Slice> slices) {
    var builder = Layout.builder();
    slices.forEach(slice -> builder.part(slice.whole(), slice.extents()));
    return new ModelShardLayout(builder.build(), List.copyOf(slices));
  }

  /** Returns the layout of one unit's slices. */
  ModelShardLayout of(Unit unit) {
    return of(slices.stream().filter(slice -> slice.unit().equals(unit)).toList());
  }

  /** In the order in which their first slots come. */
  List<Unit> units() {
    return slices.stream().map(Slice::unit).distinct().toList();
  }

  /** The values that a model in one piece has there when it starts. */
  public ModelState initial(long seed, Arena arena) {
    var flat = arena.allocate((long) layout.floats() * Float.BYTES, 64);
    for (int slot = 0; slot < slices.size(); slot++) {
      fill(ModelState.slice(flat, layout.slots().get(slot)), slices.get(slot), seed);
    }
    return new ModelState(layout, flat);
  }

  private static void fill(MemorySegment memory, Slice slice, long seed) {
    float mean = slice.whole().initial().mean();
    float deviation = slice.whole().initial().deviation();
    long[] extents = slice.extents();
    for (long at = 0; at < memory.byteSize() / Float.BYTES; at++) {
      long element = slice.whole().offset() + element(slice, extents, at);
      memory.setAtIndex(
          JAVA_FLOAT,
          at,
          deviation == 0 ? mean : (float) (mean + deviation * Draw.bell(seed, element)));
    }
  }

  /** Place in the whole of an element of the box. */
  private static long element(Slice slice, long[] extents, long at) {
    long element = 0;
    long stride = 1;
    long rest = at;
    for (int d = extents.length - 1; d >= 0; d--) {
      element += (slice.box()[d][0] + rest % extents[d]) * stride;
      rest /= extents[d];
      stride *= slice.shape()[d];
    }
    return element;
  }

  /**
   * Some rows of a slot, as the runtime wants them.
   *
   * @param prefix the prefix of the tensor's name
   * @param everywhere whether all ranks have the same rows
   */
  NamedTensor tensor(String prefix, Shard shard, MemorySegment memory, boolean everywhere) {
    var slice = slices.get(shard.index());
    long[][] box = slice.box().clone();
    box[0] = new long[] {box[0][0] + shard.fromRow(), box[0][0] + shard.toRow()};
    return new NamedTensor(
        prefix + slice.whole().name(),
        DType.FLOAT32,
        slice.shape(),
        box,
        memory,
        everywhere && slice.everywhere());
  }
}
