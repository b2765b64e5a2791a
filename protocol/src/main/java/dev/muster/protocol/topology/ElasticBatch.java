package dev.muster.protocol.topology;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * One size of the global batch that many numbers of replicas can share evenly, so that a job which
 * loses some goes on with the same batch. DeepSpeed's rule (elasticity 0.1); with model parallelism
 * it counts replicas throughout, where DeepSpeed's 0.2 mixes them with GPUs.
 *
 * @param batch samples a step, of all replicas together
 * @param replicas numbers that share it evenly, ascending
 * @param microBatches allowed ones
 */
public record ElasticBatch(int batch, List<Integer> replicas, List<Integer> microBatches) {
  /** In the settings of a job's workers, as {@link #toString} has it. */
  public static final String SETTING = "elastic-batch";

  private static final int MOST_REPLICAS = 10_000; // DeepSpeed's default

  /** Numbers with more divisors than any smaller one. */
  private static final int[] HIGHLY_COMPOSITE = {
    1, 2, 4, 6, 12, 24, 36, 48, 60, 120, 180, 240, 360, 720, 840, 1260, 1680, 2520, 5040, 7560,
    10080, 15120, 20160, 25200, 27720, 45360, 50400, 55440, 83160, 110880, 166320, 221760, 277200,
    332640, 498960, 554400, 665280, 720720
  };

  /**
   * How a number of replicas shares it.
   *
   * @param microBatch samples that a replica computes at once
   * @param accumulation times that it does so in a step
   */
  public record Share(int replicas, int microBatch, int accumulation) {}

  /**
   * What is asked for.
   *
   * @param largest the largest batch allowed
   * @param preferLarger whether the larger batch wins when two fit equally many replica counts
   */
  public record Wish(
      int largest,
      List<Integer> microBatches,
      int minReplicas,
      int maxReplicas,
      boolean preferLarger) {
    /** Sorts the micro-batches, and checks all. */
    public Wish {
      microBatches = List.copyOf(new TreeSet<>(microBatches));
      if (microBatches.isEmpty() || microBatches.getFirst() < 1) {
        throw new IllegalArgumentException("micro-batches are at least 1: " + microBatches);
      }
      if (microBatches.getLast() > largest) {
        throw new IllegalArgumentException(
            "a micro-batch of %d exceeds the largest batch, %d"
                .formatted(microBatches.getLast(), largest));
      }
      if (minReplicas < 1 || maxReplicas < minReplicas) {
        throw new IllegalArgumentException(
            "impossible limits: min=%d max=%d".formatted(minReplicas, maxReplicas));
      }
    }
  }

  /** Keeps copies. */
  public ElasticBatch {
    replicas = List.copyOf(replicas);
    microBatches = List.copyOf(microBatches);
  }

  /**
   * The batch that most numbers of replicas can share.
   *
   * @throws IllegalArgumentException none within the limits can share any
   */
  public static ElasticBatch of(Wish wish) {
    ElasticBatch best = null;
    for (int batch : candidates(wish)) {
      var next = new ElasticBatch(batch, sharing(batch, wish), wish.microBatches);
      if (best == null || next.betterThan(best, wish.preferLarger)) {
        best = next;
      }
    }
    if (best == null || best.replicas.isEmpty()) {
      throw new IllegalArgumentException(
          "no batch up to %d can be shared by %d to %d replicas in micro-batches of %s"
              .formatted(wish.largest, wish.minReplicas, wish.maxReplicas, wish.microBatches));
    }
    return best;
  }

  /**
   * The same where whole nodes come and go, each with several replicas.
   *
   * @param wish its limits are numbers of nodes
   */
  public static ElasticBatch ofNodes(Wish wish, int replicasPerNode) {
    Divisibility.positive("replicasPerNode", replicasPerNode);
    var perReplica =
        new Wish(
            wish.largest / replicasPerNode,
            wish.microBatches,
            wish.minReplicas,
            wish.maxReplicas,
            wish.preferLarger);
    var one = of(perReplica);
    return new ElasticBatch(
        one.batch * replicasPerNode,
        one.replicas.stream().map(nodes -> nodes * replicasPerNode).toList(),
        one.microBatches);
  }

  /**
   * The batch that most numbers of replicas can share, of a wish in one line.
   *
   * @param text the largest batch and the micro-batches, such as {@code 10000:8,12,16}
   * @throws IllegalArgumentException it cannot be read or met, in a sentence for users
   */
  public static ElasticBatch wished(String text) {
    var read = parse(text);
    return of(new Wish(read.batch, read.microBatches, 1, MOST_REPLICAS, true));
  }

  /**
   * Reads what {@link #toString} writes: this very batch, with all numbers that can share it.
   *
   * @throws IllegalArgumentException it cannot be read, in a sentence for users
   */
  public static ElasticBatch parse(String text) {
    if (!text.matches("\\d{1,9}:\\d{1,9}(,\\d{1,9})*")) {
      throw new IllegalArgumentException(
          "expected a batch and its micro-batches, such as 96:8,12: " + text);
    }
    int colon = text.indexOf(':');
    int batch = Integer.parseInt(text.substring(0, colon));
    var micro = Arrays.stream(text.substring(colon + 1).split(",")).map(Integer::valueOf).toList();
    var wish = new Wish(batch, micro, 1, Math.max(1, batch), true);
    return new ElasticBatch(batch, sharing(batch, wish), wish.microBatches);
  }

  @Override
  public String toString() {
    return batch + ":" + joined(",");
  }

  /** For messages. */
  String inWords() {
    return "%d evenly in micro-batches of %s".formatted(batch, joined(" or "));
  }

  private String joined(String between) {
    return microBatches.stream().map(String::valueOf).collect(Collectors.joining(between));
  }

  private boolean betterThan(ElasticBatch other, boolean preferLarger) {
    int more = Integer.compare(replicas.size(), other.replicas.size());
    return more != 0 ? more > 0 : preferLarger == batch > other.batch && batch != other.batch;
  }

  private static Collection<Integer> candidates(Wish wish) {
    var bases = new TreeSet<Long>();
    wish.microBatches.forEach(micro -> bases.add((long) micro));
    long multiple = 1;
    for (int micro : wish.microBatches) {
      multiple = Math.min(leastCommonMultiple(multiple, micro), Integer.MAX_VALUE);
    }
    bases.add(multiple);
    var found = new TreeSet<Integer>();
    for (long base : bases.headSet((long) wish.largest, true)) {
      found.add((int) base * largestFactor((int) (wish.largest / base)));
    }
    return found;
  }

  private static int largestFactor(int limit) {
    int i = HIGHLY_COMPOSITE.length - 1;
    while (HIGHLY_COMPOSITE[i] > limit) {
      i--;
    }
    return HIGHLY_COMPOSITE[i];
  }

  private static long leastCommonMultiple(long a, long b) {
    long x = a;
    long y = b;
    while (y != 0) {
      long rest = x % y;
      x = y;
      y = rest;
    }
    return a / x * b;
  }

  private static List<Integer> sharing(int batch, Wish wish) {
    var found = new TreeSet<Integer>();
    for (int micro : wish.microBatches) {
      if (batch % micro == 0) {
        divisors(batch / micro)
            .filter(n -> n >= wish.minReplicas && n <= wish.maxReplicas)
            .forEach(found::add);
      }
    }
    return new ArrayList<>(found);
  }

  private static IntStream divisors(int of) {
    return IntStream.rangeClosed(1, (int) Math.sqrt(of))
        .filter(n -> of % n == 0)
        .flatMap(n -> IntStream.of(n, of / n));
  }

  /** The most replicas that can share it of those who are there; empty: wait for more. */
  public OptionalInt usable(int present) {
    return replicas.stream().mapToInt(Integer::intValue).filter(n -> n <= present).max();
  }

  /** How so many share it, in the largest micro-batch that fits; empty: they cannot. */
  public Optional<Share> share(int among) {
    if (!replicas.contains(among)) {
      return Optional.empty();
    }
    int each = batch / among;
    return microBatches.reversed().stream()
        .filter(micro -> each % micro == 0)
        .findFirst()
        .map(micro -> new Share(among, micro, each / micro));
  }
}
