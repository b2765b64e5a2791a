package dev.muster.collectives.reduce;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Movement;
import dev.muster.collectives.Operation;
import dev.muster.collectives.ReduceOp;
import dev.muster.collectives.Slices;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;

/** Small operations: every rank has all inputs, and takes what it wants. One thread. */
public final class Gathered {
  private final int rank;
  private final int[] order;
  private final Reduction reduction;

  /**
   * Creates the instance for one rank.
   *
   * @param order all ranks, as their inputs are reduced
   */
  public Gathered(int rank, int[] order, Reduction reduction) {
    this.rank = rank;
    this.order = order;
    this.reduction = reduction;
  }

  /**
   * Gives this rank what the operation leaves it.
   *
   * @param all inputs by rank, {@code each} bytes apart
   */
  public void finish(Operation operation, MemorySegment all, long each) {
    switch (operation) {
      case Operation.AllReduce o -> reduce(o.input(), o.op(), all, each, 0, o.output());
      case Operation.Reduce o -> {
        if (rank == o.root()) {
          reduce(o.input(), o.op(), all, each, 0, o.output());
        }
      }
      case Operation.ReduceScatter o -> {
        var own = Slices.of(o.input().elements(), rank, order.length);
        reduce(
            o.input(), o.op(), all, each, own.from() * o.input().dtype().sizeBytes(), o.output());
      }
      default -> take(Movement.of(operation, order.length), all, each, operation.output());
    }
  }

  private void reduce(
      Buffer like, ReduceOp op, MemorySegment all, long each, long delta, Buffer output) {
    var sources = new MemorySegment[order.length];
    Arrays.fill(sources, all);
    long[] offsets = Arrays.stream(order).mapToLong(giver -> giver * each).toArray();
    long bytes = output.memory().byteSize();
    reduction.reduce(like.dtype(), op, sources, offsets, delta, bytes, output.memory(), 0);
  }

  private void take(Movement movement, MemorySegment all, long each, Buffer output) {
    for (int giver = 0; giver < order.length; giver++) {
      long bytes = movement.bytes(giver, rank);
      if (bytes > 0) {
        long from = giver * each + movement.from(giver, rank);
        long to = movement.to(giver, rank);
        MemorySegment.copy(all, from, output.memory(), to, bytes);
      }
    }
  }
}
