package dev.muster.simulator.cluster;

import dev.muster.protocol.NodeId;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/**
 * Which nodes of a group that has ended do not know that its last step is committed, and hold the
 * one before.
 */
final class InDoubtNodes {
  private final Set<NodeId> nodes = new HashSet<>(); // looked up, never walked
  private final Map<NodeId, Long> told = new HashMap<>(); // in registrations: the step they hold

  void add(NodeId node) {
    nodes.add(node);
  }

  boolean has(NodeId node) {
    return nodes.contains(node);
  }

  /** The agent of this node is about to tell the master which step its members hold now. */
  void tells(NodeId node, long step) {
    told.put(node, step);
  }

  /** What a node has told it holds, it does not forget. */
  boolean mayDoubt(NodeId node, long step) {
    return told.getOrDefault(node, -1L) < step;
  }
}
