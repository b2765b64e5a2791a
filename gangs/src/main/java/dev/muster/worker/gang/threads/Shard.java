package dev.muster.worker.gang.threads;

import dev.muster.collectives.Communicator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;

/** One device's part of a stage. Used by that device's thread only. */
public final class Shard {
  private final String stage;
  private final int rank;
  private final int size;
  private final Function<String, List<Object>> inputs;
  private final Supplier<Communicator> joined;
  private Communicator group; // null until asked for

  Shard(
      String stage,
      int rank,
      int size,
      Function<String, List<Object>> inputs,
      Supplier<Communicator> joined) {
    this.stage = stage;
    this.rank = rank;
    this.size = size;
    this.inputs = inputs;
    this.joined = joined;
  }

  /** Name of the stage. */
  public String stage() {
    return stage;
  }

  /** Place of the device among those that compute the stage. */
  public int rank() {
    return rank;
  }

  /** How many devices compute the stage. */
  public int size() {
    return size;
  }

  /**
   * What the devices of an earlier stage computed, by rank.
   *
   * @throws IllegalArgumentException this stage has no such input
   */
  public List<Object> input(String earlier) {
    return inputs.apply(earlier);
  }

  /** The group of all devices of this stage; either all of them ask for it, or none. */
  public Communicator group() {
    if (group == null) {
      group = joined.get();
    }
    return group;
  }

  Optional<Communicator> formed() {
    return Optional.ofNullable(group);
  }

  void close() {
    if (group != null) {
      group.close();
    }
  }
}
