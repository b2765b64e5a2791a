package dev.muster.protocol.topology;

import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * What layouts cut a model by: heads go to ranks of tensor parallelism, layers to stages of a
 * pipeline, experts to ranks of expert parallelism.
 *
 * @param heads of attention; 0: unknown
 * @param layers likewise
 * @param experts in each layer, likewise
 */
public record ModelDimensions(int heads, int layers, int experts) {
  private static final Set<String> TENSOR = Set.of("tp", "tensor", "model");
  private static final Set<String> PIPELINE = Set.of("pp", "pipe", "pipeline", "stage");
  private static final Set<String> WINDOW = Set.of("cp", "context", "sequence");
  private static final Set<String> EXPERTS = Set.of("ep", "expert", "experts");
  private static final Set<String> COPIES = Set.of("dp", "data", "replicate", "dp_replicate");

  /**
   * Whether each rank of the layout gets as much as the others, and each stage a layer at least.
   *
   * @throws IllegalArgumentException it does not; in a sentence for users
   */
  public void requireFit(Topology layout) {
    equal(heads, "heads", layout, TENSOR);
    equal(experts, "experts", layout, EXPERTS);
    int stages = parts(layout, PIPELINE);
    if (layers > 0 && stages > layers) {
      throw new IllegalArgumentException(
          "%d layers are too few for %s; %d or fewer stages would do"
              .formatted(layers, named(layout, PIPELINE), layers));
    }
  }

  /** Whether ranks along this axis share each matrix. */
  public static boolean cutsMatrices(String axis) {
    return TENSOR.contains(axis);
  }

  /** Whether ranks along this axis are stages of a pipeline. */
  public static boolean cutsLayers(String axis) {
    return PIPELINE.contains(axis);
  }

  /** Whether ranks along this axis share each sequence of the data. */
  public static boolean cutsWindows(String axis) {
    return WINDOW.contains(axis);
  }

  /** Whether ranks along this axis share the experts of a layer. */
  public static boolean cutsExperts(String axis) {
    return EXPERTS.contains(axis);
  }

  /** Whether ranks along this axis hold the same. */
  public static boolean copies(String axis) {
    return COPIES.contains(axis);
  }

  /** How many ranks share each matrix. */
  public static int tensorParts(Topology layout) {
    return parts(layout, TENSOR);
  }

  /** How many ranks share each sequence. */
  public static int windowParts(Topology layout) {
    return parts(layout, WINDOW);
  }

  /** How many ranks share the experts of a layer. */
  public static int expertParts(Topology layout) {
    return parts(layout, EXPERTS);
  }

  /** How many stages its pipeline has. */
  public static int stages(Topology layout) {
    return parts(layout, PIPELINE);
  }

  private static void equal(int count, String what, Topology layout, Set<String> names) {
    int parts = parts(layout, names);
    if (count > 0 && count % parts != 0) {
      var fitting = IntStream.rangeClosed(1, count).filter(n -> count % n == 0).boxed().toList();
      int below = fitting.stream().filter(n -> n < parts).reduce(1, Math::max);
      var above = fitting.stream().filter(n -> n > parts).findFirst();
      throw new IllegalArgumentException(
          "%d %s cannot be cut equally by %s; %s would do"
              .formatted(
                  count,
                  what,
                  named(layout, names),
                  above.map(n -> below + " or " + n).orElse("" + below)));
    }
  }

  private static int parts(Topology layout, Set<String> names) {
    return layout.axes().stream()
        .filter(axis -> names.contains(axis.name()))
        .mapToInt(Axis::size)
        .reduce(1, Math::multiplyExact);
  }

  private static String named(Topology layout, Set<String> names) {
    return layout.axes().stream()
        .filter(axis -> names.contains(axis.name()))
        .map(axis -> axis.name() + "=" + axis.size())
        .collect(Collectors.joining(","));
  }
}
