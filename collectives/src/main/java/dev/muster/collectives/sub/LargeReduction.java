package dev.muster.collectives.sub;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Operation;
import dev.muster.collectives.ReduceOp;
import dev.muster.collectives.Slices;
import dev.muster.collectives.reduce.Reduction;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/**
 * Each member reduces its slice of all inputs, in the order of their places, and sends the result
 * to the members that need it; piece by piece, so that little memory is needed. One thread.
 */
final class LargeReduction {
  private static final long PIECE_BYTES = 256 << 10;

  private final SubgroupMessages messages;
  private final Reduction reduction;
  private final Arena arena;
  private MemorySegment inputs; // of a piece, by place; the last one is a result; null until needed
  private Buffer input;
  private long number; // of the piece

  LargeReduction(SubgroupMessages messages, Reduction reduction, Arena arena) {
    this.messages = messages;
    this.reduction = reduction;
    this.arena = arena;
  }

  void allReduce(Operation.AllReduce o) {
    var out = o.output().memory();
    for (begin(o.input()); left(); number++) {
      piece(o.op(), at(out, messages.own()));
      messages.swap(_ -> at(out, messages.own()), from -> at(out, from));
    }
  }

  void reduce(Operation.Reduce o) {
    boolean root = messages.own() == o.root();
    for (begin(o.input()); left(); number++) {
      var own = at(input.memory(), messages.own());
      var result =
          root ? at(o.output().memory(), o.root()) : scratch(messages.size(), own.byteSize());
      piece(o.op(), result);
      messages.swap(
          to -> to == o.root() ? result : MemorySegment.NULL,
          from -> root ? at(o.output().memory(), from) : MemorySegment.NULL);
    }
  }

  void reduceScatter(Operation.ReduceScatter o) {
    for (begin(o.input()); left(); number++) {
      long bytes = at(input.memory(), messages.own()).byteSize();
      long done = Math.min(number * PIECE_BYTES, o.output().memory().byteSize());
      piece(o.op(), o.output().memory().asSlice(done, bytes));
    }
  }

  private void begin(Buffer whole) {
    input = whole;
    number = 0;
  }

  /** The first member has the largest slice. */
  private boolean left() {
    return number == 0 || at(input.memory(), 0).byteSize() > 0;
  }

  private void piece(ReduceOp op, MemorySegment result) {
    var own = at(input.memory(), messages.own());
    messages.swap(to -> at(input.memory(), to), from -> scratch(from, own.byteSize()));
    var sources = new MemorySegment[messages.size()];
    for (int place = 0; place < sources.length; place++) {
      sources[place] = place == messages.own() ? own : scratch(place, own.byteSize());
    }
    if (own.byteSize() > 0) {
      var offsets = new long[sources.length];
      reduction.reduce(input.dtype(), op, sources, offsets, 0, own.byteSize(), result, 0);
    }
  }

  private MemorySegment scratch(int place, long bytes) {
    if (inputs == null) {
      inputs = arena.allocate(PIECE_BYTES * (messages.size() + 1), 64);
    }
    return inputs.asSlice(place * PIECE_BYTES, bytes);
  }

  /** This piece of a member's slice; may have no bytes. */
  private MemorySegment at(MemorySegment whole, int place) {
    int width = input.dtype().sizeBytes();
    var slice = Slices.of(input.elements(), place, messages.size());
    long from = Math.min(slice.from() * width + number * PIECE_BYTES, slice.to() * width);
    return whole.asSlice(from, Math.min(PIECE_BYTES, slice.to() * width - from));
  }
}
