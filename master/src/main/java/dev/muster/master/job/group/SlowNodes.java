package dev.muster.master.job.group;

import dev.muster.master.health.NodeHealthChecks.Slowness;
import dev.muster.master.job.fleet.Node;
import dev.muster.protocol.WorkerId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/** Machines that took longer than others when they were tried, and who takes their ranks. */
final class SlowNodes {
  private final Map<String, Slowness> byMachine = new HashMap<>(); // looked up, never walked

  /**
   * A node was tried.
   *
   * @param slowness null: it is as fast as others
   * @return whether that it is slow is news
   */
  boolean judged(Node node, Slowness slowness) {
    if (slowness == null) {
      byMachine.remove(node.machine());
      return false;
    }
    return byMachine.put(node.machine(), slowness) == null;
  }

  /** Returns how slow the node is; null if it is as fast as the others, or its speed is unknown. */
  Slowness of(Node node) {
    return byMachine.get(node.machine());
  }

  boolean has(Node node) {
    return byMachine.containsKey(node.machine());
  }

  boolean isEmpty() {
    return byMachine.isEmpty();
  }

  /**
   * The same group with spares in the places of ranks on slow nodes, where enough are on faster
   * ones: one slow rank holds up all. No node gets more ranks than a slow one had, as they share
   * its processors.
   *
   * @param spares beside the group, the best first
   * @param kept has to stay where it is
   */
  static List<WorkerId> replaced(
      List<WorkerId> group,
      List<WorkerId> spares,
      Predicate<WorkerId> slow,
      Predicate<WorkerId> kept) {
    final var next = new ArrayList<>(group);
    var ranks = new HashMap<Object, Integer>(); // by node; looked up, never walked
    group.forEach(worker -> ranks.merge(worker.node(), 1, Integer::sum));
    var left = new ArrayList<>(spares);
    left.removeAll(Set.copyOf(group));
    left.removeIf(slow);
    var seen = new HashSet<Object>();
    for (var first : group) {
      if (slow.test(first) && seen.add(first.node())) {
        replace(first, next, left, ranks, kept);
      }
    }
    return next;
  }

  /** All ranks of its node, or none: the last one would hold the others up as before. */
  private static void replace(
      WorkerId first,
      List<WorkerId> next,
      List<WorkerId> left,
      Map<Object, Integer> ranks,
      Predicate<WorkerId> kept) {
    var node = first.node();
    int most = ranks.get(node);
    var after = new HashMap<>(ranks);
    var takers = new ArrayList<WorkerId>();
    for (var spare : left) {
      if (takers.size() < most && after.getOrDefault(spare.node(), 0) < most) {
        after.merge(spare.node(), 1, Integer::sum);
        takers.add(spare);
      }
    }
    boolean movable = next.stream().filter(w -> w.node().equals(node)).noneMatch(kept);
    if (takers.size() == most && movable) {
      left.removeAll(takers);
      ranks.putAll(after);
      next.replaceAll(w -> w.node().equals(node) ? takers.removeFirst() : w);
    }
  }
}
