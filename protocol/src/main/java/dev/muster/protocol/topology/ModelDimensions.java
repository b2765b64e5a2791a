package dev.muster.protocol.topology;

import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * What layouts cut a model by: heads go to ranks of tensor parallelism, layers to stages of a
 * pipeline, experts to ranks of expert parallelism.
 *
 * @param heads the number of attention heads; 0: unknown
 * @param layers likewise
 * @param experts in each layer, likewise
 */
public record ModelDimensions(int heads, int layers, int experts) {
  /**
   * Whether each rank of the layout gets as much as the others, and each stage a layer at least.
   *
   * @throws IllegalArgumentException it does not; in a sentence for users
   */
  public void requireFit(Topology layout) {
    equal(heads, "heads", layout, Parallelism.TENSOR);
    equal(experts, "experts", layout, Parallelism.EXPERT);
    int stages = parts(layout, Parallelism.PIPELINE);
    if (layers > 0 && stages > layers) {
      throw new IllegalArgumentException(
          "%d layers are too few for %s; %d or fewer stages would do"
              .formatted(layers, named(layout, Parallelism.PIPELINE), layers));
    }
  }

  /** Whether ranks along this axis share each matrix. */
  public static boolean cutsMatrices(String axis) {
    return Parallelism.of(axis) == Parallelism.TENSOR;
  }

  /** Whether ranks along this axis are stages of a pipeline. */
  public static boolean cutsLayers(String axis) {
    return Parallelism.of(axis) == Parallelism.PIPELINE;
  }

  /** Whether ranks along this axis share each sequence of the data. */
  public static boolean cutsWindows(String axis) {
    return Parallelism.of(axis) == Parallelism.CONTEXT;
  }

  /** Whether ranks along this axis share the experts of a layer. */
  public static boolean cutsExperts(String axis) {
    return Parallelism.of(axis) == Parallelism.EXPERT;
  }

  /** Whether ranks along this axis hold the same. */
  public static boolean copies(String axis) {
    return Parallelism.of(axis) == Parallelism.DATA;
  }

  /** How many ranks share each matrix. */
  public static int tensorParts(Topology layout) {
    return parts(layout, Parallelism.TENSOR);
  }

  /** How many ranks share each sequence. */
  public static int windowParts(Topology layout) {
    return parts(layout, Parallelism.CONTEXT);
  }

  /** How many ranks share the experts of a layer. */
  public static int expertParts(Topology layout) {
    return parts(layout, Parallelism.EXPERT);
  }

  /** How many stages its pipeline has. */
  public static int stages(Topology layout) {
    return parts(layout, Parallelism.PIPELINE);
  }

  private static void equal(int count, String what, Topology layout, Parallelism kind) {
    int parts = parts(layout, kind);
    if (count > 0 && count % parts != 0) {
      var fitting = IntStream.rangeClosed(1, count).filter(n -> count % n == 0).boxed().toList();
      int below = fitting.stream().filter(n -> n < parts).reduce(1, Math::max);
      var above = fitting.stream().filter(n -> n > parts).findFirst();
      throw new IllegalArgumentException(
          "%d %s cannot be cut equally by %s; %s would do"
              .formatted(
                  count,
                  what,
                  named(layout, kind),
                  above.map(n -> below + " or " + n).orElse("" + below)));
    }
  }

  private static int parts(Topology layout, Parallelism kind) {
    return layout.axes().stream()
        .filter(axis -> Parallelism.of(axis.name()) == kind)
        .mapToInt(Axis::size)
        .reduce(1, Math::multiplyExact);
  }

  private static String named(Topology layout, Parallelism kind) {
    return layout.axes().stream()
        .filter(axis -> Parallelism.of(axis.name()) == kind)
        .map(axis -> axis.name() + "=" + axis.size())
        .collect(Collectors.joining(","));
  }
}
