package dev.muster.master.job;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.state.Drain;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Recoveries;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Result;

/**
 * Takes the notices of nodes, and lets a node go once {@link Drain} has released it or its time is
 * up. The {@link TrainingGroup} moves the ranks away in between.
 */
final class LeavingNodes {
  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Drain drain;
  private final NodeLiveness nodes;
  private final TrainingGroup groupLife;
  private final Recoveries recoveries;

  LeavingNodes(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      Drain drain,
      NodeLiveness nodes,
      TrainingGroup groupLife,
      Recoveries recoveries) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.drain = drain;
    this.nodes = nodes;
    this.groupLife = groupLife;
    this.recoveries = recoveries;
  }

  void wanted(Node node, ToMaster.Leaving notice, Effects<JobEvent> fx) {
    if (job.ending() && !job.saving()) {
      drain.gone(node.id, fx);
      if (node.usable() && job.spec().worker().script() && !fleet.on(node).isEmpty()) {
        // Its scripts may be saving, so the job still waits for them.
        orders.send(node.id, new ToAgent.Shutdown(job.spec().graceNs(), notice.reason()), fx);
      } else {
        dismiss(node, notice.reason(), fx);
      }
      return;
    }
    boolean asStop = notice.withinNs() == ToMaster.Leaving.AS_A_STOP;
    fleet.leaves(node);
    drain.notice(
        node.id, notice.reason(), asStop ? job.spec().stopWithinNs() : notice.withinNs(), fx);
    if (!job.ending()) {
      groupLife.gather(fx);
    }
  }

  /** A notice does not bind a node's new agent. The same agent may have missed its dismissal. */
  void registers(Node node, ToMaster.Register register, Effects<JobEvent> fx) {
    if (node.leaves() && node.incarnation() != register.incarnation()) {
      drain.gone(node.id, fx);
      fleet.returns(node);
    } else if (node.leaves() && !drain.nodes().contains(node.id)) {
      drain.notice(node.id, "it has been drained before", job.spec().stopWithinNs(), fx);
    }
  }

  /** The node is released, or its time is up. */
  void due(NodeId id, Effects<JobEvent> fx) {
    if (job.ending()) {
      return; // The node is released after the save, or ends with the job.
    }
    var node = fleet.node(id);
    drain.gone(id, fx).filter(_ -> !node.lost()).ifPresent(reason -> dismiss(node, reason, fx));
    if (!job.ending()) {
      groupLife.gather(fx);
    }
  }

  private void dismiss(Node node, String reason, Effects<JobEvent> fx) {
    if (node.usable()) {
      orders.send(node.id, new ToAgent.Shutdown(job.spec().graceNs(), reason), fx);
    }
    boolean hasRanks = fleet.on(node).stream().anyMatch(w -> w.member() && !w.condemned());
    if (hasRanks && !job.ending()) {
      nodes.giveUp(node, reason + ", and its ranks were not handed over in time", 0, fx);
    } else {
      if (!job.ending()) {
        recoveries.drained(new Result.Drained(node.id.name(), reason, job.committedStep()));
      }
      nodes.left(node, reason, fx);
    }
  }
}
