package dev.muster.master.job;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.group.GroupLife;
import dev.muster.master.job.state.Drain;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;

/**
 * Nodes that want to leave. Their memory goes with them, and the step in flight with their members:
 * what they hold is saved first.
 */
final class LeavingNodes {
  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Drain drain;
  private final NodeLiveness nodes;
  private final GroupLife groupLife;
  private final JobEndDecision ending;

  /**
   * Of the nodes of one job.
   *
   * @param drain of those that wait
   */
  LeavingNodes(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      Drain drain,
      NodeLiveness nodes,
      GroupLife groupLife,
      JobEndDecision ending) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.drain = drain;
    this.nodes = nodes;
    this.groupLife = groupLife;
    this.ending = ending;
  }

  /** Asked a second time, it goes at once. */
  void wanted(Node node, String reason, Effects<JobEvent> fx) {
    boolean again = drain.leaves(node.id);
    boolean holds = job.group().spans(node.id);
    if (holds && job.saving()) {
      fx.note("node.draining", "node %s leaves when the job ends (%s)".formatted(node.id, reason));
    } else if (!again && holds && waits(node, fx)) {
      drain.awaitLeave(node.id, reason, fx);
    } else {
      drain.gone(node.id, fx);
      leaves(node, reason, fx);
    }
  }

  /** Whether there is something to save. */
  private boolean waits(Node node, Effects<JobEvent> fx) {
    return nobodyStays(node) && ending.saveForLeavers(this::allSaved, fx)
        || groupLife.checkpoints().saves(fx);
  }

  /** Whether all other nodes of the group leave, too, or have gone. */
  private boolean nobodyStays(Node leaver) {
    return job.group().nodes().stream()
        .filter(other -> !other.equals(leaver.id) && !drain.leaves(other))
        .noneMatch(other -> fleet.node(other).usable());
  }

  private void allSaved(Effects<JobEvent> fx) {
    groupLife.end("all its nodes leave", fx);
  }

  /** What it waited for is saved, or took too long. */
  void due(NodeId id, Effects<JobEvent> fx) {
    if (job.saving()) {
      return; // it goes once that is done
    }
    String reason = drain.gone(id, fx);
    var node = fleet.node(id);
    if (!reason.isEmpty() && !node.lost() && !job.ending()) {
      leaves(node, reason, fx);
    }
  }

  /** In order: it ends its workers, and tells when they have ended if it can. */
  private void leaves(Node node, String reason, Effects<JobEvent> fx) {
    boolean trains = job.phase() == Phase.TRAINING && job.group().spans(node.id);
    if (trains && !job.spec().worker().managed()) { // its ranks may still save their step
      orders.send(job.group(), new ToAgent.Halt(job.group().generation()), fx);
    }
    orders.send(node.id, new ToAgent.Shutdown(job.spec().graceNs(), reason), fx);
    nodes.giveUp(node, reason, 0, fx);
  }
}
