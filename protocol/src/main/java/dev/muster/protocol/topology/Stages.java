package dev.muster.protocol.topology;

import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Which layers are together in which part of a pipeline, as the places where the list of layers is
 * cut: part {@code i} has the layers from {@code cuts[i]} up to {@code cuts[i + 1]}.
 */
public final class Stages {
  private Stages() {}

  /** As many layers in each; what is left over goes one each to the first. */
  public static List<Integer> uniform(int layers, int parts) {
    Divisibility.positive("parts", parts);
    return IntStream.rangeClosed(0, parts)
        .map(part -> part * (layers / parts) + Math.min(part, layers % parts))
        .boxed()
        .toList();
  }

  /**
   * The heaviest part, which all others wait for, is as light as can be; then the lightest as heavy
   * as can be. A part may be empty.
   *
   * @param weights the weight of each layer, not negative
   */
  public static List<Integer> balanced(List<? extends Number> weights, int parts) {
    Divisibility.positive("parts", parts);
    double[] until = new double[weights.size() + 1];
    for (int i = 0; i < weights.size(); i++) {
      until[i + 1] = until[i] + weights.get(i).doubleValue();
    }
    double heaviest = heaviest(until, parts);
    return cuts(until, parts, heaviest);
  }

  /** Returns the weight of the heaviest part in the best partition. */
  private static double heaviest(double[] until, int parts) {
    double[] best = until.clone(); // of the first layers in one part
    for (int part = 2; part <= parts; part++) {
      double[] next = new double[until.length];
      for (int end = 0; end < until.length; end++) {
        next[end] = Double.POSITIVE_INFINITY;
        for (int cut = 0; cut <= end; cut++) {
          next[end] = Math.min(next[end], Math.max(best[cut], until[end] - until[cut]));
        }
      }
      best = next;
    }
    return best[until.length - 1];
  }

  /** With parts of at most {@code limit}, the lightest as heavy as can be. */
  private static List<Integer> cuts(double[] until, int parts, double limit) {
    int layers = until.length - 1;
    double[][] lightest = new double[parts + 1][layers + 1];
    int[][] from = new int[parts + 1][layers + 1];
    Arrays.stream(lightest).forEach(row -> Arrays.fill(row, Double.NEGATIVE_INFINITY));
    lightest[0][0] = Double.POSITIVE_INFINITY;
    for (int part = 1; part <= parts; part++) {
      for (int end = 0; end <= layers; end++) {
        for (int cut = end; cut >= 0 && until[end] - until[cut] <= limit; cut--) {
          double least = Math.min(lightest[part - 1][cut], until[end] - until[cut]);
          if (least > lightest[part][end]) {
            lightest[part][end] = least;
            from[part][end] = cut;
          }
        }
      }
    }
    var cuts = new Integer[parts + 1];
    cuts[parts] = layers;
    for (int part = parts; part > 0; part--) {
      cuts[part - 1] = from[part][cuts[part]];
    }
    return List.of(cuts);
  }
}
