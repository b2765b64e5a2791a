package dev.muster.trainer.gpt;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Which experts compute which tokens (Lepikhin et al., "GShard", 2020). A pure function of the
 * scores.
 *
 * @param capacity tokens that an expert has room for
 * @param kept by token, then by expert
 */
public record Routing(int capacity, List<Route> kept) {
  /** How many tokens an expert has room for, and whom it lets go when there are more. */
  public enum Overflow {
    /** There is room for all. */
    NONE,
    /** An expert drops the tokens with the lowest scores for it. */
    BY_SCORE,
    /** The last ones. */
    BY_POSITION
  }

  /**
   * A token that an expert computes.
   *
   * @param place among its tokens, from 0
   */
  public record Route(int token, int expert, int place) {}

  private record Wish(int token, int expert, double score) {}

  /**
   * Assigns experts to tokens that are routed together.
   *
   * @param scores by token and expert
   * @param choices experts that each token wants: those with its highest scores, of equal ones the
   *     first
   * @param factor room of an expert, as a multiple of its fair share
   */
  public static Routing of(double[][] scores, int choices, double factor, Overflow overflow) {
    int experts = scores.length == 0 ? 1 : scores[0].length;
    var wishes = new ArrayList<List<Wish>>();
    IntStream.range(0, experts).forEach(_ -> wishes.add(new ArrayList<>()));
    for (int token = 0; token < scores.length; token++) {
      for (int expert : best(scores[token], choices)) {
        wishes.get(expert).add(new Wish(token, expert, scores[token][expert]));
      }
    }
    int most = wishes.stream().mapToInt(List::size).max().orElse(0);
    int capacity = overflow == Overflow.NONE ? most : capacity(scores, choices, factor);
    var kept = new ArrayList<Route>();
    for (var of : wishes) {
      var tokens =
          of.stream()
              .sorted(overflow == Overflow.BY_SCORE ? byScore() : byToken())
              .limit(capacity)
              .sorted(byToken())
              .toList();
      for (int place = 0; place < tokens.size(); place++) {
        kept.add(new Route(tokens.get(place).token(), tokens.get(place).expert(), place));
      }
    }
    kept.sort(Comparator.comparingInt(Route::token).thenComparingInt(Route::expert));
    return new Routing(capacity, List.copyOf(kept));
  }

  private static int capacity(double[][] scores, int choices, double factor) {
    return (int) Math.ceil((double) scores.length * choices / scores[0].length * factor);
  }

  private static Comparator<Wish> byToken() {
    return Comparator.comparingInt(Wish::token);
  }

  private static Comparator<Wish> byScore() {
    return Comparator.comparingDouble(Wish::score).reversed().thenComparingInt(Wish::token);
  }

  private static int[] best(double[] scores, int choices) {
    return IntStream.range(0, scores.length)
        .boxed()
        .sorted(Comparator.comparingDouble((Integer expert) -> scores[expert]).reversed())
        .limit(choices)
        .mapToInt(Integer::intValue)
        .toArray();
  }

  /** How evenly tokens wish for experts: the share of all wishes that each expert has. */
  public static double[] shares(double[][] scores, int choices) {
    double[] shares = new double[scores[0].length];
    for (double[] token : scores) {
      Arrays.stream(best(token, choices))
          .forEach(expert -> shares[expert] += 1.0 / scores.length / choices);
    }
    return shares;
  }
}
