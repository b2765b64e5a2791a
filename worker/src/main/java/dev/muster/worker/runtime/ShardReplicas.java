package dev.muster.worker.runtime;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.Operation;
import dev.muster.collectives.Stream;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.zip.CRC32C;

/**
 * Which ranks hold the same part of a sharded state, and how one that lacks its part gets it from
 * another. A tensor's name and box say which part it is. Step thread only.
 */
final class ShardReplicas {
  private static final int NONE = -1;

  private final Communicator ranks;
  private final List<NamedTensor> state;
  private final long[] layouts; // by rank
  private final boolean[] held;

  private ShardReplicas(
      Communicator ranks, List<NamedTensor> state, long[] layouts, boolean[] held) {
    this.ranks = ranks;
    this.state = state;
    this.layouts = layouts;
    this.held = held;
  }

  /**
   * A collective.
   *
   * @param holds whether this rank has the contents, too
   */
  static ShardReplicas of(Communicator ranks, List<NamedTensor> state, boolean holds) {
    int worldSize = ranks.worldSize();
    var layouts = new long[worldSize];
    var held = new boolean[worldSize];
    try (var arena = Arena.ofConfined()) {
      var own = arena.allocateFrom(JAVA_LONG, new StateBytes(state).layout(), holds ? 1 : 0);
      var all = arena.allocate(JAVA_LONG, 2L * worldSize);
      ranks
          .allGather(new Buffer(own, DType.INT64), new Buffer(all, DType.INT64), Stream.NONE)
          .await();
      for (int rank = 0; rank < worldSize; rank++) {
        layouts[rank] = all.getAtIndex(JAVA_LONG, 2L * rank);
        held[rank] = all.getAtIndex(JAVA_LONG, 2L * rank + 1) == 1;
      }
    }
    return new ShardReplicas(ranks, state, layouts, held);
  }

  /** Number of each rank's part, from 0. */
  List<Integer> numbers() {
    var seen = new HashMap<Long, Integer>();
    var numbers = new ArrayList<Integer>();
    for (long layout : layouts) {
      numbers.add(seen.computeIfAbsent(layout, _ -> seen.size()));
    }
    return numbers;
  }

  /** Whether a part is held by more than one rank. */
  boolean anyTwice() {
    return numbers().stream().distinct().count() < layouts.length;
  }

  private int giver(int rank) {
    for (int other = 0; other < layouts.length; other++) {
      if (held[other] && layouts[other] == layouts[rank]) {
        return other;
      }
    }
    return NONE;
  }

  /**
   * Copies each missing shard from the first rank that holds a replica of it.
   *
   * @param holds told which step this rank's memory has: none while it is overwritten
   * @throws UnreadableStateException on all ranks, if no rank holds some shard; nothing was changed
   */
  void complete(long step, LongConsumer holds) throws UnreadableStateException {
    for (int rank = 0; rank < held.length; rank++) {
      if (!held[rank] && giver(rank) == NONE) {
        throw new UnreadableStateException(
            "no surviving rank has the shard of rank " + rank + ": step=" + step, null);
      }
    }
    for (int rank = 0; rank < held.length; rank++) {
      if (held[rank]) {
        continue;
      }
      if (rank == ranks.rank()) {
        holds.accept(Replica.NO_STATE);
        take(giver(rank));
        holds.accept(step);
      } else if (giver(rank) == ranks.rank()) {
        give(rank);
      }
    }
  }

  private void give(int to) {
    long sum =
        walk((bytes, chunk) -> {
          bytes.readInto(chunk);
          ranks.run(new Operation.Send(new Buffer(chunk, DType.UINT8), to), Stream.NONE).await();
        });
    try (var arena = Arena.ofConfined()) {
      var memory = arena.allocateFrom(JAVA_LONG, sum);
      ranks.run(new Operation.Send(new Buffer(memory, DType.INT64), to), Stream.NONE).await();
    }
  }

  private void take(int from) {
    long actual =
        walk((bytes, chunk) -> {
          ranks
              .run(new Operation.Receive(new Buffer(chunk, DType.UINT8), from), Stream.NONE)
              .await();
          bytes.writeFrom(chunk);
        });
    try (var arena = Arena.ofConfined()) {
      var memory = arena.allocate(JAVA_LONG);
      ranks.run(new Operation.Receive(new Buffer(memory, DType.INT64), from), Stream.NONE).await();
      long expected = memory.get(JAVA_LONG, 0);
      if (expected != actual) {
        throw new IllegalStateException(
            ("a shard of the state was corrupted in transit: from=%d expectedCrc32c=%x"
                    + " actualCrc32c=%x")
                .formatted(from, expected, actual));
      }
    }
  }

  private interface Move {
    void go(StateBytes bytes, MemorySegment chunk);
  }

  /** Returns the checksum of all chunks. */
  private long walk(Move move) {
    var bytes = new StateBytes(state);
    var crc = new CRC32C();
    long size = bytes.size();
    try (var arena = Arena.ofConfined()) {
      var staging = arena.allocate(Math.clamp(size, 1, Restore.CHUNK_BYTES), 64);
      for (long at = 0; at < size; at += staging.byteSize()) {
        var chunk = staging.asSlice(0, Math.min(staging.byteSize(), size - at));
        move.go(bytes, chunk);
        crc.update(chunk.asByteBuffer());
      }
    }
    return crc.getValue();
  }
}
