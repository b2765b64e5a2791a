package dev.muster.planner.run;

import dev.muster.protocol.Median;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * What the steps of a run go on, and how long they would take under other conditions. A step has
 * the same samples then; ranks share them equally, and wait for the slowest of them.
 *
 * @param ranks what each rank of the run does in a step
 * @param exchangeSeconds communication time per step, beyond the slowest rank's own work
 * @param places how many ranks can compute at the same time: GPUs, or cores
 */
public record StepProfile(List<Rank> ranks, double exchangeSeconds, int places) {

  /**
   * What a rank does by itself in a step.
   *
   * @param sharedSeconds shrinks with its share of the samples
   * @param fixedSeconds does not: what changes the whole state
   */
  public record Rank(String node, double sharedSeconds, double fixedSeconds) {
    /** All of it. */
    public double seconds() {
      return sharedSeconds + fixedSeconds;
    }

    private Rank times(double shared, double fixed) {
      return new Rank(node, shared * sharedSeconds, fixed * fixedSeconds);
    }
  }

  /** Checks that there is at least one rank and one place to compute. */
  public StepProfile {
    if (ranks.isEmpty() || places < 1) {
      throw new IllegalArgumentException(
          "no rank is training: ranks=%d places=%d".formatted(ranks.size(), places));
    }
    ranks = List.copyOf(ranks);
  }

  /** Returns the profile of ranks whose steps take {@code stepSeconds}, communication included. */
  public static StepProfile of(List<Rank> ranks, double stepSeconds, int places) {
    double own = ranks.stream().mapToDouble(Rank::seconds).max().orElse(0);
    return new StepProfile(ranks, Math.max(0, stepSeconds - own), places);
  }

  /** Returns the duration of a step. */
  public double seconds() {
    return slowest().seconds() + exchangeSeconds;
  }

  /** Steps that it makes in an hour in which nothing fails. */
  public double stepsPerHour() {
    return 3600 / seconds();
  }

  /** For whom all others wait. */
  public Rank slowest() {
    return ranks.stream().max(Comparator.comparingDouble(Rank::seconds)).orElseThrow();
  }

  /** Nodes by their slowest rank, the slowest first. */
  public List<String> nodes() {
    return ranks.stream()
        .sorted(Comparator.comparingDouble(Rank::seconds).reversed())
        .map(Rank::node)
        .distinct()
        .toList();
  }

  /** The one in the middle. */
  private Rank usual() {
    return Median.upper(ranks, Comparator.comparingDouble(Rank::seconds));
  }

  /**
   * Without the ranks of a node, whose samples the others take.
   *
   * @throws IllegalArgumentException it has all ranks, or none
   */
  public StepProfile without(String node) {
    var left = ranks.stream().filter(rank -> !rank.node().equals(node)).toList();
    if (left.isEmpty() || left.size() == ranks.size()) {
      var nodes = ranks.stream().map(Rank::node).distinct().sorted().toList();
      throw new IllegalArgumentException(
          left.isEmpty()
              ? "all ranks are on " + node + ": without it no rank is left"
              : "%s has no rank; there are %s".formatted(node, String.join(", ", nodes)));
    }
    return new StepProfile(left, exchangeSeconds, places).sharing(ranks.size(), places);
  }

  /**
   * On another number of ranks; more of them are like the one in the middle, and among fewer the
   * slowest may still be.
   */
  public StepProfile on(int number) {
    var others =
        Stream.concat(
                ranks.stream().sorted(Comparator.comparingDouble(Rank::seconds).reversed()),
                IntStream.range(0, Math.max(0, number - ranks.size())).mapToObj(_ -> usual()))
            .limit(number)
            .toList();
    return new StepProfile(others, exchangeSeconds, places).sharing(ranks.size(), places);
  }

  /** Returns this profile with another number of GPUs or cores. */
  public StepProfile with(int others) {
    return new StepProfile(ranks, exchangeSeconds, others);
  }

  /** Where ranks exchange so many times as fast. */
  public StepProfile connected(double faster) {
    return new StepProfile(ranks, exchangeSeconds / faster, places);
  }

  /** These ranks do what others did: more ranks than places take turns. */
  private StepProfile sharing(int others, int placesOfOthers) {
    int now = ranks.size();
    double shared = (double) Math.min(others, placesOfOthers) / Math.min(now, places);
    double fixed = turns(now, places) / turns(others, placesOfOthers);
    double exchange = others == 1 ? 1 : ring(now) / ring(others);
    return new StepProfile(
        ranks.stream().map(rank -> rank.times(shared, fixed)).toList(),
        exchangeSeconds * exchange,
        places);
  }

  private static double turns(int ranks, int places) {
    return Math.max(1, (double) ranks / places);
  }

  /** What each sends to add numbers up with all others, of those numbers. */
  private static double ring(int ranks) {
    return 2.0 * (ranks - 1) / ranks;
  }
}
