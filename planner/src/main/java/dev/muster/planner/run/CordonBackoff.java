package dev.muster.planner.run;

import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * When slow nodes are tried again. What slows a node down often passes, and only steps show that it
 * has; each try costs some slow ones, so each rest of a node is twice as long as its last.
 */
final class CordonBackoff {
  private static final double FIRST_SECONDS = 600;
  private static final double LONGEST_SECONDS = 4 * 3600;

  private final Map<String, Double> lengths = new HashMap<>();
  private final Map<String, Double> until = new TreeMap<>();

  void begin(List<String> nodes, double nowSeconds) {
    for (var node : nodes) {
      double length =
          lengths.merge(node, FIRST_SECONDS, (last, _) -> Math.min(2 * last, LONGEST_SECONDS));
      until.put(node, nowSeconds + length);
    }
  }

  void end(Collection<String> nodes) {
    nodes.forEach(until::remove);
  }

  /** Ends those whose time is over, and names their nodes. */
  List<String> over(double nowSeconds) {
    var due = until.keySet().stream().filter(node -> until.get(node) <= nowSeconds).toList();
    end(due);
    return due;
  }
}
