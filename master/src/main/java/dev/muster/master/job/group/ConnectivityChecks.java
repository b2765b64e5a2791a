package dev.muster.master.job.group;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.reach.FailingPairs;
import dev.muster.master.reach.FailingPairs.Failure;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToMaster;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Which machines reach each other. Those of a group that does not come together are asked to
 * connect to each other; when some cannot, the largest set that can goes on, and the others are
 * tried again at growing intervals. They count for nothing until then, and come back as every other
 * newcomer does.
 */
public final class ConnectivityChecks {
  /** Members mostly meet within some milliseconds; a trial too many costs some connections. */
  private static final long MEETING_NS = 1_000_000_000L;

  private static final long MEETING_PER_MACHINE_NS = 10_000_000L;
  private static final int PEERS_TRIED = 16; // of a node that is apart from hundreds
  private static final String TIMER = "reach";
  private static final String CURE =
      "allow TCP connections between the two, or set another address: muster agent" + " --address";

  private final JobView job;
  private final Fleet fleet;
  private final ConnectivityRound trials;
  private final PartitionChoice separation;
  private final FailingPairs pairs = new FailingPairs();
  private final TreeMap<NodeId, ReconnectBackoff> patience = new TreeMap<>();
  private final Set<NodeId> tried = new TreeSet<>(); // since the last group of plain commands
  private long lookNs = ConnectivityRound.NEVER; // when the group that joins takes too long
  private boolean meets; // the group's members are on their way to each other
  private boolean armed;

  /** Creates the checks for the nodes of one job. */
  public ConnectivityChecks(JobView job, Fleet fleet, AgentCommands orders) {
    this.job = job;
    this.fleet = fleet;
    this.trials = new ConnectivityRound(orders);
    this.separation = new PartitionChoice(job, fleet, pairs);
  }

  /** What nodes were asked is not answered to this master. */
  void masterReplaced(long nowNs) {
    trials.forget();
    tried.clear();
    lookNs = ConnectivityRound.NEVER;
    patience.replaceAll((_, known) -> known.dueAt(nowNs));
  }

  /** It may listen elsewhere now: it and those apart from it are tried at once. */
  void nodeBack(NodeId node, long nowNs) {
    patience.computeIfPresent(node, (_, known) -> known.dueAt(nowNs));
    for (var other : pairs.apartFrom(node)) {
      patience.computeIfPresent(other, (_, known) -> known.dueAt(nowNs));
    }
  }

  /** A group is told to meet. */
  void begins(Effects<JobEvent> fx) {
    int machines = machines(job.group().nodes()).size();
    lookNs =
        machines < 2
            ? ConnectivityRound.NEVER
            : fx.nowNs() + MEETING_NS + machines * MEETING_PER_MACHINE_NS;
    meets = true;
    arm(fx);
  }

  /** Its members have met. */
  void met(Effects<JobEvent> fx) {
    lookNs = ConnectivityRound.NEVER;
    meets = false;
    arm(fx);
  }

  /** None where all are on one. */
  private List<Node> machines(Collection<NodeId> nodes) {
    var machines = NodesByMachine.of(fleet, nodes);
    return machines.size() < 2 ? List.of() : machines;
  }

  /** Two nodes did not come together, as one of them says; {@link #look} decides who goes on. */
  void failed(NodeId from, NodeId to, String problem) {
    pairs.failed(from, to, problem);
  }

  /** A node tells whom it could not connect to; {@link #look} follows. */
  void told(ToMaster.PeersTried told) {
    trials.told(told);
  }

  /**
   * Does what is due, and decides who takes part from now on.
   *
   * @return whether others do than before
   */
  boolean look(Effects<JobEvent> fx) {
    if (job.ending()) {
      return false;
    }
    trials.ended(fx.nowNs()).forEach(trial -> learn(trial, fx.nowNs()));
    if (!meets && job.grouped()) {
      pairs.met(job.group()::spans); // whatever was told before
    }
    if (job.phase() != Phase.JOINING) {
      lookNs = ConnectivityRound.NEVER; // it has ended before
    } else if (lookNs <= fx.nowNs()) {
      lookNs = ConnectivityRound.NEVER;
      trials.among(machines(job.group().nodes()), fx);
    }
    var changes = separation.decide();
    changes.forEach(change -> changed(change, fx));
    for (var node : separation.apart()) {
      if (dueNs(node) <= fx.nowNs()) {
        tryAgain(node, fx);
      }
    }
    arm(fx);
    return !changes.isEmpty();
  }

  private void learn(ConnectivityRound.Trial trial, long nowNs) {
    trial
        .answers()
        .forEach((from, unreached) -> {
          var asked = trial.asked().get(from);
          for (var other : List.copyOf(pairs.apartFrom(from))) {
            if (asked.contains(other)) {
              pairs.reached(from, other);
            }
          }
          for (var some : unreached) {
            some.peers().stream()
                .filter(asked::contains)
                .forEach(peer -> pairs.failed(from, peer, some.problem()));
          }
        });
    tried.addAll(trial.nodes());
    if (trial.answers().values().stream().allMatch(List::isEmpty)) { // so may the others
      trial
          .nodes()
          .forEach(node -> patience.computeIfPresent(node, (_, known) -> known.dueAt(nowNs)));
    }
  }

  private void changed(PartitionChoice.Change change, Effects<JobEvent> fx) {
    var node = change.node();
    if (change.apart()) {
      var next = patience.getOrDefault(node.id, ReconnectBackoff.NEW).leftOut(fx.nowNs());
      patience.put(node.id, next);
      long waitS = (next.dueNs() - fx.nowNs()) / 1_000_000_000L;
      String text =
          "the job continues without node %s: %s; %s; connectivity is checked again in %d s"
              .formatted(node.id, fact(change.why()), CURE, waitS);
      fx.note(new Observation("node.unreachable", text, Map.of("node", node.id.name())));
    } else {
      String text =
          "node %s and the other nodes can reach each other: it can join the group"
              .formatted(node.id);
      fx.note(new Observation("node.reachable", text, Map.of("node", node.id.name())));
    }
  }

  /** When this node is to be tried again; never while it cannot be asked, or has not answered. */
  private long dueNs(Node node) {
    return !node.usable() || trials.awaits(node.id)
        ? ConnectivityRound.NEVER
        : patience.get(node.id).dueNs();
  }

  private void tryAgain(Node node, Effects<JobEvent> fx) {
    var others =
        pairs.apartFrom(node.id).stream()
            .map(fleet::node)
            .filter(Node::usable)
            .limit(PEERS_TRIED)
            .toList();
    patience.computeIfPresent(node.id, (_, known) -> known.tried(fx.nowNs()));
    if (!others.isEmpty()) {
      trials.between(node, others, fx);
    }
  }

  private void arm(Effects<JobEvent> fx) {
    long nextNs = Math.min(lookNs, trials.nextNs());
    for (var node : separation.apart()) {
      nextNs = Math.min(nextNs, dueNs(node));
    }
    if (nextNs != ConnectivityRound.NEVER) {
      fx.timer(TIMER, Math.max(0, nextNs - fx.nowNs()), new JobEvent.Recheck());
    } else if (armed) {
      fx.cancel(TIMER);
    }
    armed = nextNs != ConnectivityRound.NEVER;
  }

  /** Why the group that joins cannot meet, as far as is known. */
  Optional<String> obstacle() {
    return meets && job.phase() == Phase.JOINING && !pairs.isEmpty()
        ? separation.within(job.group()::spans).map(this::fact)
        : Optional.empty();
  }

  /**
   * For groups whose ranks are lost when they cannot meet: whether the machines of these nodes have
   * tried each other since the last one. Otherwise they are asked to, and {@link JobEvent.Recheck}
   * or an answer follows.
   */
  boolean tried(Collection<NodeId> nodes, Effects<JobEvent> fx) {
    var machines = machines(nodes);
    if (machines.stream().allMatch(node -> tried.contains(node.id))) {
      return true;
    }
    if (!trials.anyOpen()) {
      trials.among(machines, fx);
      arm(fx);
    }
    return false;
  }

  /** The ranks of such a group run: before the next one all try each other again. */
  void runs() {
    tried.clear();
  }

  /** Whom the job goes on without and why, to be put behind what it does; empty when all can. */
  String remark() {
    var apart = separation.apart().stream().filter(Node::usable).map(node -> node.id).toList();
    return apart.isEmpty()
        ? ""
        : separation
            .reason(fleet.node(apart.getFirst()))
            .map(why -> " without %s: %s; %s".formatted(RollCall.text(apart), fact(why), CURE))
            .orElse("");
  }

  private String fact(Failure failure) {
    return "node %s cannot reach node %s at %s (%s)"
        .formatted(
            failure.from(), failure.to(), fleet.node(failure.to()).bulk(), failure.problem());
  }
}
