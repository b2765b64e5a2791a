package dev.muster.trainer.optimizer;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.Operation;
import dev.muster.collectives.ReduceOp;
import dev.muster.collectives.Stream;
import dev.muster.trainer.ShardIndex;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Parameters that a model uses together, such as those of a block, on one of the ranks that compute
 * with them. It keeps its own rows of them, see {@link Shard}, and has room for all while they are
 * used. Step thread only.
 */
final class ShardedParameterUnit {
  private final ModelShardLayout part;
  private final ShardIndex share;
  private final List<Shard> own;
  private final List<Rows> rows; // by rank
  private final MemorySegment room; // float32[layout.floats], maybe that of other units, too
  private final List<MemorySegment> values; // of its own rows
  private final Moments moments;
  private final List<MemorySegment> sums; // of their gradients; empty: they stay where they come
  private final List<MemorySegment> here; // those of the first of two passes; empty: there is one
  private float way; // times these: from the values to the place of the pass
  private Communicator same;
  private MemorySegment gradients; // float32[layout.floats], maybe that of other units, too

  /**
   * With the values that a model starts with.
   *
   * @param share this rank's index among those that use the unit, which decides the rows it keeps
   * @param room for all parameters
   * @param apart whether other units use the room, so that its own rows are kept elsewhere
   * @param summed whether other units use the memory of the gradients
   * @param twice whether a step has a second pass, at another place
   * @param arena allocates the memory that the unit keeps
   */
  ShardedParameterUnit(
      ModelShardLayout part,
      ShardIndex share,
      MemorySegment room,
      boolean apart,
      boolean summed,
      boolean twice,
      long seed,
      Arena arena) {
    this.part = part;
    this.share = share;
    this.room = room;
    this.own = Shard.of(part.layout(), share.own(), share.of());
    this.rows =
        IntStream.range(0, share.of())
            .mapToObj(rank -> Rows.of(Shard.of(part.layout(), rank, share.of())))
            .toList();
    this.moments = Moments.zero(own, arena);
    this.sums = summed ? memory(arena) : List.of();
    this.here = twice ? memory(arena) : List.of();
    this.values = apart ? memory(arena) : in(room);
    fill(seed);
  }

  private void fill(long seed) {
    try (var once = Arena.ofConfined()) {
      var fresh = part.initial(seed, once).parameters();
      for (int shard = 0; shard < own.size(); shard++) {
        values.get(shard).copyFrom(in(fresh).get(shard));
      }
    }
  }

  private List<MemorySegment> memory(Arena arena) {
    return own.stream().map(s -> arena.allocate((long) s.count() * Float.BYTES, 64)).toList();
  }

  /** Its own rows of a flat buffer. */
  private List<MemorySegment> in(MemorySegment flat) {
    return own.stream()
        .map(shard ->
            ModelState.slice(flat, shard.slot())
                .asSlice((long) shard.from() * Float.BYTES, (long) shard.count() * Float.BYTES))
        .toList();
  }

  /**
   * A new group.
   *
   * @param memory for all gradients
   */
  void joined(Communicator ranks, MemorySegment memory) {
    same = ranks;
    gradients = memory;
  }

  /** For a new step. */
  void begin() {
    way = 0;
    clear();
  }

  private void clear() {
    gradients.fill((byte) 0);
    sums.forEach(sum -> sum.fill((byte) 0));
  }

  /** Brings the parameters of all ranks to where they are used. */
  void gather() {
    var used = in(room);
    for (int shard = 0; shard < own.size(); shard++) {
      if (way != 0) {
        FloatSums.sum(values.get(shard), way, here.get(shard), used.get(shard));
      } else if (used.get(shard).address() != values.get(shard).address()) {
        used.get(shard).copyFrom(values.get(shard));
      }
    }
    for (int owner = 0; share.cut() && owner < owners(); owner++) {
      var memory = rows.get(owner).in(room);
      if (memory.byteSize() > 0 && same.worldSize() > 1) {
        same.broadcast(Buffer.float32(memory), owner);
      }
    }
  }

  /** A rehearsal may have fewer ranks along an axis than the place that was announced. */
  private int owners() {
    return Math.min(rows.size(), same.worldSize());
  }

  /** Sums the gradients over all ranks, at least those of its own rows. */
  void reduce() {
    if (same.worldSize() > 1 && !share.cut()) {
      same.allReduce(Buffer.float32(gradients));
    } else if (same.worldSize() > 1) {
      for (int owner = 0; owner < owners(); owner++) {
        toOwner(rows.get(owner).in(gradients), owner);
      }
    }
    if (!sums.isEmpty()) {
      keep();
    }
  }

  private void toOwner(MemorySegment memory, int owner) {
    if (memory.byteSize() > 0) {
      var given = Buffer.float32(memory);
      var taken = owner == same.rank() ? given : null;
      same.run(new Operation.Reduce(given, taken, ReduceOp.SUM, owner), Stream.NONE).await();
    }
  }

  /** Adds the sums of this pass to those of earlier ones, and makes room for the next. */
  private void keep() {
    var fresh = in(gradients);
    for (int shard = 0; shard < own.size(); shard++) {
      FloatSums.add(fresh.get(shard), sums.get(shard));
    }
    gradients.fill((byte) 0);
  }

  private List<MemorySegment> summed() {
    return sums.isEmpty() ? in(gradients) : sums;
  }

  /** Returns the sum of squared gradients of its own rows, except those another rank counts. */
  double square(GradientNorm norm) {
    if (!share.cut() && same.rank() > 0) {
      return 0;
    }
    var gradient = summed();
    double sum = 0;
    for (int shard = 0; shard < own.size(); shard++) {
      if (part.slices().get(own.get(shard).index()).counted()) {
        sum += norm.square(gradient.get(shard));
      }
    }
    return sum;
  }

  /**
   * After the first of two passes: keeps its gradients, and goes where they point.
   *
   * @param times the factor by which the gradients are scaled for that move
   */
  void leave(float times) {
    var gradient = summed();
    for (int shard = 0; shard < own.size(); shard++) {
      here.get(shard).copyFrom(gradient.get(shard));
    }
    way = times;
    clear();
  }

  /**
   * Changes its own rows; uses no collective.
   *
   * @param normHere the norm of all gradients of the first pass, if there were two
   * @param norm the norm of all gradients of the last pass
   */
  void apply(AdamW adamW, double normHere, double norm, long step) {
    var last = summed();
    if (here.isEmpty()) {
      adamW.apply(values, moments, last, norm, step);
      return;
    }
    adamW.apply(values, moments, here, normHere, step);
    for (int shard = 0; shard < own.size(); shard++) {
      adamW.addSharpness(values.get(shard), here.get(shard), normHere, last.get(shard), norm, step);
    }
  }

  /** Returns the size of all parameters of the unit. */
  long bytes() {
    return room.byteSize();
  }

  List<Layout.Slot> slots() {
    return part.layout().slots();
  }

  List<MemorySegment> values() {
    return slots().stream().map(slot -> ModelState.slice(room, slot)).toList();
  }

  List<MemorySegment> gradients() {
    return slots().stream().map(slot -> ModelState.slice(gradients, slot)).toList();
  }

  /** Parameters and moments that it keeps. */
  List<NamedTensor> tensors(String rule) {
    var tensors = new ArrayList<NamedTensor>();
    for (int shard = 0; shard < own.size(); shard++) {
      tensors.add(tensor("", shard, values));
      tensors.add(tensor(rule + ".m/", shard, moments.first()));
      tensors.add(tensor(rule + ".v/", shard, moments.second()));
    }
    return tensors;
  }

  private NamedTensor tensor(String prefix, int shard, List<MemorySegment> memory) {
    return part.tensor(prefix, own.get(shard), memory.get(shard), !share.cut());
  }
}
