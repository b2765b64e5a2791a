package dev.muster.master.job.group;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Node;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/** Nodes that were asked to connect to others, until each has told whom it cannot reach. */
final class ConnectivityRound {
  static final long NEVER = Long.MAX_VALUE;

  /** An agent takes 3.5 s to give one up. */
  private static final long ANSWER_NS = 6_000_000_000L;

  /**
   * One connectivity check.
   *
   * @param asked by node, the peers to which it was to connect
   * @param answers by node that has answered, the peers that it did not reach
   * @param untilNs the deadline, at which the check ends with the answers so far
   */
  record Trial(
      Map<NodeId, Set<NodeId>> asked,
      TreeMap<NodeId, List<ToMaster.Unreached>> answers,
      long untilNs) {
    private boolean complete() {
      return answers.size() == asked.size();
    }

    Set<NodeId> nodes() {
      return asked.keySet();
    }
  }

  private final AgentCommands orders;
  private final TreeMap<Long, Trial> open = new TreeMap<>();
  private long latest;

  ConnectivityRound(AgentCommands orders) {
    this.orders = orders;
  }

  /** Each of them tries all others. */
  void among(Collection<Node> nodes, Effects<?> fx) {
    var peers = nodes.stream().map(Node::peerAddress).toList();
    var names = names(nodes);
    var asked = new TreeMap<NodeId, Set<NodeId>>();
    nodes.forEach(node -> asked.put(node.id, names));
    begin(asked, fx);
    var order = new ToAgent.TryPeers(latest, peers); // One for all, so that it is encoded once.
    nodes.forEach(node -> orders.send(node, order, fx));
  }

  /** One tries the others, and they try it. */
  void between(Node one, Collection<Node> others, Effects<?> fx) {
    var asked = new TreeMap<NodeId, Set<NodeId>>();
    asked.put(one.id, names(others));
    others.forEach(other -> asked.put(other.id, Set.of(one.id)));
    begin(asked, fx);
    var peers = others.stream().map(Node::peerAddress).toList();
    orders.send(one, new ToAgent.TryPeers(latest, peers), fx);
    var back = new ToAgent.TryPeers(latest, List.of(one.peerAddress()));
    others.forEach(other -> orders.send(other, back, fx));
  }

  private void begin(Map<NodeId, Set<NodeId>> asked, Effects<?> fx) {
    latest++;
    open.put(latest, new Trial(asked, new TreeMap<>(), fx.nowNs() + ANSWER_NS));
  }

  private static Set<NodeId> names(Collection<Node> nodes) {
    var names = new TreeSet<NodeId>();
    nodes.forEach(node -> names.add(node.id));
    return names;
  }

  void told(ToMaster.PeersTried told) {
    var trial = open.get(told.trial());
    if (trial != null && trial.asked().containsKey(told.node())) {
      trial.answers().put(told.node(), told.unreached());
    }
  }

  /** Removes and returns the checks that have completed or timed out. */
  List<Trial> ended(long nowNs) {
    var ended = new ArrayList<Trial>();
    open.values()
        .removeIf(trial -> {
          boolean over = trial.complete() || trial.untilNs() <= nowNs;
          return over && ended.add(trial);
        });
    return ended;
  }

  /** When the next one ends at the latest; {@link #NEVER}: there is none. */
  long nextNs() {
    return open.values().stream().mapToLong(Trial::untilNs).min().orElse(NEVER);
  }

  /** Whether this node is asked, and has not answered. */
  boolean awaits(NodeId node) {
    return open.values().stream()
        .anyMatch(trial -> trial.nodes().contains(node) && !trial.answers().containsKey(node));
  }

  boolean anyOpen() {
    return !open.isEmpty();
  }

  /** Drops the open trials: another master started them, so no answer will arrive. */
  void forget() {
    open.clear();
  }
}
