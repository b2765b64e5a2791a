package dev.muster.collectives.sub;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.Operation;
import dev.muster.collectives.Stream;
import java.lang.foreign.MemorySegment;
import java.util.function.IntFunction;

/** Bytes between members of a group of some ranks, who are numbered by their places in it. */
final class SubgroupMessages {
  private final Communicator all;
  private final int[] ranks;
  private final int own;

  /**
   * Among some ranks.
   *
   * @param ranks by place, of {@code all}
   */
  SubgroupMessages(Communicator all, int[] ranks, int own) {
    this.all = all;
    this.ranks = ranks;
    this.own = own;
  }

  int own() {
    return own;
  }

  int size() {
    return ranks.length;
  }

  /**
   * Exchanges data between all pairs of members. In round n each sends to the member n places ahead
   * and receives from the one n places behind, which avoids deadlock. Empty messages are not sent;
   * both sides know the sizes.
   *
   * @param gives by taker
   * @param takes by giver
   */
  void swap(IntFunction<MemorySegment> gives, IntFunction<MemorySegment> takes) {
    for (int distance = 1; distance < ranks.length; distance++) {
      int to = (own + distance) % ranks.length;
      int from = (own + ranks.length - distance) % ranks.length;
      swap(bytes(gives.apply(to)), to, bytes(takes.apply(from)), from);
    }
  }

  private void swap(Buffer given, int to, Buffer taken, int from) {
    if (given.elements() > 0 && taken.elements() > 0) {
      run(new Operation.SendReceive(given, ranks[to], taken, ranks[from]));
    } else if (given.elements() > 0) {
      run(new Operation.Send(given, ranks[to]));
    } else if (taken.elements() > 0) {
      run(new Operation.Receive(taken, ranks[from]));
    }
  }

  /** What a member itself asks for; returns when it is done. */
  void run(Operation message) {
    all.run(message, Stream.NONE).await();
  }

  /** Returns the rank in the parent group of the member at {@code place}. */
  int rank(int place) {
    return ranks[place];
  }

  private static Buffer bytes(MemorySegment memory) {
    return new Buffer(memory, DType.UINT8);
  }
}
