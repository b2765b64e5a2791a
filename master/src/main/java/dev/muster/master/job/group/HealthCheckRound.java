package dev.muster.master.job.group;

import dev.muster.master.health.NodeHealthChecks.Pair;
import dev.muster.master.health.NodeHealthChecks.Trial;
import dev.muster.master.health.NodeHealthChecks.Work;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/** One round of node health checks: the pairs that were asked, until all have answered. */
final class HealthCheckRound {
  /** An agent takes up to 1 s for the products, and waits 3 s for its partner. */
  static final long ANSWER_NS = 5_000_000_000L;

  private final Fleet fleet;
  private final AgentCommands orders;
  private final Map<NodeId, ToMaster.NodeTried> answers = new HashMap<>(); // never walked
  private final Map<Pair, ToMaster.NodeTried> failures = new HashMap<>(); // never walked
  private List<Pair> pairs = List.of();
  private Set<NodeId> awaited = Set.of(); // only counted and looked up
  private int open;
  private long number;
  private long untilNs = ConnectivityRound.NEVER;

  HealthCheckRound(Fleet fleet, AgentCommands orders) {
    this.fleet = fleet;
    this.orders = orders;
  }

  /**
   * Begins a round of health checks. Call only while none is under way.
   *
   * @param tried the nodes to check; the other nodes of the pairs are only their partners
   */
  void begin(List<Pair> next, Set<NodeId> tried, Effects<?> fx) {
    number++;
    pairs = next;
    awaited = tried;
    open = 0;
    answers.clear();
    untilNs = fx.nowNs() + ANSWER_NS;
    for (var pair : pairs) {
      ask(pair.one(), pair.other(), fx);
      ask(pair.other(), pair.one(), fx);
    }
  }

  private void ask(NodeId node, NodeId partner, Effects<?> fx) {
    if (awaited.contains(node)) {
      open++;
      orders.send(node, new ToAgent.TryNode(number, fleet.node(partner).peerAddress()), fx);
    }
  }

  /** Whether it belongs to this round. */
  boolean told(ToMaster.NodeTried told) {
    boolean expected = untilNs != ConnectivityRound.NEVER && told.trial() == number;
    if (expected && answers.put(told.node(), told) == null) {
      open--;
    }
    return expected;
  }

  /** Returns whether the round waits for no node any more; a node that is gone cannot answer. */
  boolean over(long nowNs) {
    return untilNs != ConnectivityRound.NEVER
        && (open == 0 || untilNs <= nowNs || onlyGoneAreOpen());
  }

  private boolean onlyGoneAreOpen() {
    return open <= fleet.nodes().size() - fleet.usableNodes()
        && pairs.stream()
            .flatMap(pair -> Stream.of(pair.one(), pair.other()))
            .allMatch(node ->
                !awaited.contains(node) || answers.containsKey(node) || !fleet.node(node).usable());
  }

  /** What came of the round, which ends. */
  List<Trial> end() {
    untilNs = ConnectivityRound.NEVER;
    return pairs.stream().map(this::trial).toList();
  }

  private Trial trial(Pair pair) {
    var works = new HashMap<NodeId, Work>();
    long exchangeNs = 0;
    boolean failed = false;
    for (var node : List.of(pair.one(), pair.other())) {
      var answer = answers.get(node);
      if (answer != null) {
        works.put(node, new Work(answer.workNs(), answer.right()));
        exchangeNs = Math.max(exchangeNs, answer.exchangeNs());
        if (answer.exchangeNs() == 0) {
          failed = true;
          failures.put(pair, answer);
        }
      }
    }
    return new Trial(pair, works, failed ? 0 : exchangeNs);
  }

  /** What one of them said when they did not reach each other; null: they did. */
  ToMaster.NodeTried failure(Pair pair) {
    return failures.get(pair);
  }

  /** Returns the problem that this node reported when it reached no peer; empty if none. */
  String problem(NodeId node) {
    var answer = answers.get(node);
    return answer == null ? "" : answer.problem();
  }

  /** When the round ends at the latest; {@link ConnectivityRound#NEVER}: there is none. */
  long untilNs() {
    return untilNs;
  }

  /** Drops the round: another master started it, so no answer will arrive. */
  void forget() {
    untilNs = ConnectivityRound.NEVER;
    failures.clear();
  }
}
