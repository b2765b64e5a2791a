package dev.muster.master.job;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** Welcomes nodes: new nodes, and nodes that return after the loss of their link or master. */
final class Registration {
  private static final int FEW_NODES = 64;
  private static final long BATCH_NS = 500_000_000L;

  private final JobState state;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Heartbeats heartbeats;
  private final LostHolders lostHolders;
  private final CheckpointLedger ledger;
  private final WorkerReconciler adoption;
  private final TrainingGroup groupLife;
  private final JobEndDecision ending;
  private final Set<NodeId> met = new TreeSet<>(); // met, but not registered yet
  private final String firstNodes; // a node may repeat its command line after a resize

  /**
   * Creates the handler that registers the nodes of one job.
   *
   * @param lostHolders notified that a node's workers are reachable again
   * @param ledger notified of the snapshots in the node's memory
   * @param adoption takes over the node's workers
   */
  Registration(
      JobState state,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      Heartbeats heartbeats,
      LostHolders lostHolders,
      CheckpointLedger ledger,
      WorkerReconciler adoption,
      TrainingGroup groupLife,
      JobEndDecision ending) {
    this.state = state;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.heartbeats = heartbeats;
    this.lostHolders = lostHolders;
    this.ledger = ledger;
    this.adoption = adoption;
    this.groupLife = groupLife;
    this.ending = ending;
    this.firstNodes = terms().get(NodeLine.NODES);
  }

  /** Sends a node away whose command line contradicts the run's; returns whether it did. */
  boolean rejects(Node node, ToMaster.Register register, Effects<JobEvent> fx) {
    if (register.terms().isEmpty()) {
      return false;
    }
    var differences = new ArrayList<String>();
    terms()
        .forEach((flag, expected) -> {
          var actual = register.terms().getOrDefault(flag, expected);
          boolean asAtFirst = flag.equals(NodeLine.NODES) && actual.equals(firstNodes);
          if (!actual.equals(expected) && !asAtFirst) {
            differences.add(
                "%s is %s on node %s, but %s in the run"
                    .formatted(flag, actual, node.id, expected));
          }
        });
    if (differences.isEmpty()) {
      return false;
    }
    var reason = String.join("; ", differences) + "; give every node the same flags";
    fx.note("node.rejected", "node %s is rejected: %s".formatted(node.id, reason));
    orders.send(node.id, new ToAgent.Rejected(reason), fx);
    return true;
  }

  private Map<String, String> terms() {
    return NodeLine.terms(state.asked().job(), state.asked().agents());
  }

  /** Takes in a node and its workers, but decides nothing: {@link #register} follows. */
  void meet(ToMaster.Register register, Effects<JobEvent> fx) {
    var node = fleet.node(register.node());
    met.add(node.id);
    fleet.registered(node, register, fx.nowNs());
    ledger.registered(node.id, register.snapshots());
    heartbeats.health().heard(node.id, fx.nowNs());
    state.seen(register.seen());
    adoption.adopt(register, fx);
  }

  void register(Node node, ToMaster.Register register, Effects<JobEvent> fx) {
    final boolean sameProcess = node.incarnation() == register.incarnation();
    final boolean givenUp = node.lost();
    fleet.registered(node, register, fx.nowNs());
    ledger.registered(node.id, register.snapshots());
    state
        .unaware(register)
        .ifPresentOrElse(
            trains -> lostHolders.backUnaware(node.id, trains), () -> lostHolders.back(node.id));
    recheckAfterLastCall(register, fx);
    heartbeats.health().heard(node.id, fx.nowNs());
    heartbeats.health().leased(node.id, fx.nowNs());
    welcome(node, fx);
    fx.note(registered(node, givenUp, register.workers().size()));
    state.seen(register.seen());
    if (state.group().isEmpty()) { // an empty journal knows none of the generations that saved them
      register.snapshots().forEach(snapshot -> state.seen(snapshot.generation()));
    }
    adoption.adopt(register, fx);
    register.workers().stream()
        .filter(worker -> state.isNewest(worker.generation()))
        .forEach(worker -> steps.told(worker.appliedStep()));
    adoption.forget(node, register, sameProcess, met.remove(node.id), fx);
    if (state.ending()) {
      ending.nodeBack(node.id, fx);
      return;
    }
    groupLife.nodeBack(node.id, register, fx);
    groupLife.gatherSoon(fx);
    if (fx.buggified(Buggify.LINK_DROPPED, node.id.hashCode())) {
      fx.perform(new JobAction.Disconnect(node.id));
    }
  }

  /**
   * Schedules a recheck after the last call, when the other nodes have registered or this node
   * takes their share. Where ranks belong to nodes, each decision sorts all nodes, so the nodes of
   * a large fleet that register together share one recheck.
   */
  private void recheckAfterLastCall(ToMaster.Register register, Effects<JobEvent> fx) {
    long lastCallNs = state.spec().lastCallNs();
    if (fleet.nodes().size() <= FEW_NODES || register.ranks() == 0) {
      fx.timer("agents/" + register.node(), lastCallNs, new JobEvent.Recheck());
    } else {
      long batch = Math.ceilDiv(fx.nowNs() + lastCallNs, BATCH_NS);
      fx.timer("last-call/" + batch, batch * BATCH_NS - fx.nowNs(), new JobEvent.Recheck());
    }
  }

  private static Observation registered(Node node, boolean givenUp, int workers) {
    String again = givenUp ? " again after it was declared dead; its ranks were reassigned" : "";
    return new Observation(
        "node.registered",
        "node %s registered%s: slots=%d workers=%d"
            .formatted(node.id, again, node.slots(), workers),
        Map.of(
            "node", node.id.name(), "givenUp", givenUp, "slots", node.slots(), "workers", workers));
  }

  void welcome(Node node, Effects<JobEvent> fx) {
    var terms = state.asked();
    var welcome =
        new ToAgent.Welcome(
            terms.run(), state.incarnation(), terms.leaseNs(), terms.beatNs(), terms.job());
    orders.send(node.id, welcome, fx);
    if (state.revision().number() > 0) {
      orders.send(node.id, new ToAgent.Reload(state.revision(), List.of()), fx);
    }
  }
}
