package dev.muster.collectives.sub;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.muster.collectives.Arguments;
import dev.muster.collectives.Buffer;
import dev.muster.collectives.CollectiveMismatchException;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.CompletedWork;
import dev.muster.collectives.DeviceCommunicator;
import dev.muster.collectives.ForwardingCommunicator;
import dev.muster.collectives.GroupRevokedException;
import dev.muster.collectives.Movement;
import dev.muster.collectives.Operation;
import dev.muster.collectives.RankList;
import dev.muster.collectives.SharedCounter;
import dev.muster.collectives.Stream;
import dev.muster.collectives.Work;
import dev.muster.collectives.reduce.Gathered;
import dev.muster.collectives.reduce.Reduction;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * A group of some ranks of another one. All that its members tell each other are messages between
 * two ranks of that, so it has the same memory and connections, and ends with it. Reductions have
 * the bits of a group of its own. Every collective runs inside its call.
 */
public final class SubCommunicator extends ForwardingCommunicator {
  private final List<Integer> ranks;
  private final SubgroupMessages messages;
  private final CallHeaderExchange meeting;
  private final Gathered small;
  private final LargeReduction large;
  private final MemorySegment counts;

  /**
   * Creates the subgroup locally, without contacting or waiting for other ranks.
   *
   * @param ranks the members' ranks in {@code all}, including this rank
   */
  public SubCommunicator(Communicator all, List<Integer> ranks) {
    super(all);
    this.ranks = checked(all, ranks);
    var arena = Arena.ofAuto(); // a group may be asked for in each step
    var members = ranks.stream().mapToInt(rank -> rank).toArray();
    this.messages = new SubgroupMessages(all, members, ranks.indexOf(all.rank()));
    this.meeting = new CallHeaderExchange(all, group(), messages, arena);
    var reduction = new Reduction(arena);
    this.small = new Gathered(rank(), IntStream.range(0, worldSize()).toArray(), reduction);
    this.large = new LargeReduction(messages, reduction, arena);
    this.counts = arena.allocate(2L * Long.BYTES * worldSize(), 64);
  }

  private static List<Integer> checked(Communicator all, List<Integer> ranks) {
    boolean known = ranks.stream().allMatch(rank -> rank >= 0 && rank < all.worldSize());
    if (!known || new HashSet<>(ranks).size() < ranks.size() || !ranks.contains(all.rank())) {
      throw new IllegalArgumentException(
          "a group has each of its ranks once, this one among them: ranks=%s rank=%d worldSize=%d"
              .formatted(ranks, all.rank(), all.worldSize()));
    }
    return List.copyOf(ranks);
  }

  @Override
  public String group() {
    return inner.group() + " " + RankList.of(ranks);
  }

  @Override
  public int rank() {
    return messages.own();
  }

  @Override
  public int worldSize() {
    return ranks.size();
  }

  @Override
  public Work run(Operation operation, Stream stream) {
    Arguments.stream(stream);
    operation.check(rank(), worldSize());
    switch (operation) {
      case Operation.Send o -> messages.run(new Operation.Send(o.buffer(), messages.rank(o.to())));
      case Operation.Receive o ->
          messages.run(new Operation.Receive(o.buffer(), messages.rank(o.from())));
      case Operation.SendReceive o ->
          messages.run(
              new Operation.SendReceive(
                  o.input(), messages.rank(o.to()), o.output(), messages.rank(o.from())));
      default -> guarded(() -> collective(operation));
    }
    return CompletedWork.DONE;
  }

  /** Aborts the group if the collective fails on this rank, or its peers would keep waiting. */
  private void guarded(Runnable collective) {
    try {
      collective.run();
    } catch (GroupRevokedException e) {
      throw e;
    } catch (CollectiveMismatchException e) {
      abort(e.getMessage());
      throw e;
    } catch (RuntimeException | Error e) {
      abort("rank failed inside a collective: rank=" + inner.rank() + " error=" + e);
      throw e;
    }
  }

  private void collective(Operation operation) {
    var input = operation.input() == null ? null : operation.input().memory();
    var told = meeting.meet(operation.call(), input);
    switch (operation) {
      case Operation.Barrier _ -> {}
      case Operation.AllToAllUneven o -> move(uneven(o), operation);
      default -> {
        if (largestInput(operation) <= CallHeaderExchange.SMALL_BYTES) {
          small.finish(operation, told, meeting.each());
        } else {
          large(operation);
        }
      }
    }
  }

  /** The same on every member. */
  private long largestInput(Operation operation) {
    return operation.call().op() == null
        ? Movement.of(operation, worldSize()).largestInput()
        : operation.input().memory().byteSize();
  }

  private void large(Operation operation) {
    switch (operation) {
      case Operation.AllReduce o -> large.allReduce(o);
      case Operation.Reduce o -> large.reduce(o);
      case Operation.ReduceScatter o -> large.reduceScatter(o);
      default -> move(Movement.of(operation, worldSize()), operation);
    }
  }

  private void move(Movement movement, Operation operation) {
    long own = movement.bytes(rank(), rank());
    if (own > 0) {
      var from = operation.input().memory();
      var to = operation.output().memory();
      MemorySegment.copy(from, movement.from(rank(), rank()), to, movement.to(rank(), rank()), own);
    }
    messages.swap(
        taker ->
            slice(operation.input(), movement.from(rank(), taker), movement.bytes(rank(), taker)),
        giver ->
            slice(operation.output(), movement.to(giver, rank()), movement.bytes(giver, rank())));
  }

  private static MemorySegment slice(Buffer buffer, long from, long bytes) {
    return bytes == 0 ? MemorySegment.NULL : buffer.memory().asSlice(from, bytes);
  }

  /** Each hears from the others what they have for it. */
  private Movement uneven(Operation.AllToAllUneven o) {
    final int width = o.input().dtype().sizeBytes();
    long half = (long) Long.BYTES * worldSize();
    for (int place = 0; place < worldSize(); place++) {
      counts.setAtIndex(JAVA_LONG, place, o.inputCounts()[place]);
    }
    counts.setAtIndex(JAVA_LONG, worldSize() + rank(), o.inputCounts()[rank()]);
    messages.swap(
        taker -> counts.asSlice((long) Long.BYTES * taker, Long.BYTES),
        giver -> counts.asSlice(half + (long) Long.BYTES * giver, Long.BYTES));
    var bytes = new long[worldSize()][worldSize()];
    for (int place = 0; place < worldSize(); place++) {
      long given = counts.getAtIndex(JAVA_LONG, worldSize() + place);
      o.requireExpected(place, given, rank());
      bytes[place][rank()] = given * width;
      bytes[rank()][place] = o.inputCounts()[place] * width;
    }
    return Movement.uneven(bytes);
  }

  /** A step is one of all ranks. */
  @Override
  public void agree(long step) {
    throw new UnsupportedOperationException(
        "one agreement commits a step for the whole mesh: call it on the group of all, %s"
            .formatted(inner.group()));
  }

  /** That of the group is for all of its ranks. */
  @Override
  public Optional<SharedCounter> counter() {
    return Optional.empty();
  }

  @Override
  public MemorySegment allocateBucket(long bytes) {
    return allocate(bytes);
  }

  @Override
  public Optional<DeviceCommunicator> onDevice() {
    return Optional.empty();
  }

  @Override
  public Communicator sub(List<Integer> places) {
    return new SubCommunicator(this, places);
  }

  /** Does nothing: a subgroup owns no resources, and ends with its group. */
  @Override
  public void close() {}
}
