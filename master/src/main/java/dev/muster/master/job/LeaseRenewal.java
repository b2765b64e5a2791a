package dev.muster.master.job;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.StepProgress;
import dev.muster.master.job.state.TrainingFigures;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;

/** Answers heartbeats, each of which renews its node's lease and reports the group's step. */
final class LeaseRenewal {
  private final JobView job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Heartbeats heartbeats;
  private final TrainingFigures figures;

  LeaseRenewal(
      JobView job,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      Heartbeats heartbeats,
      TrainingFigures figures) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.heartbeats = heartbeats;
    this.figures = figures;
  }

  /**
   * Renews the leases that may be renewed.
   *
   * @param node the sender, whose heartbeat may cover other nodes too
   */
  void beat(Node node, ToMaster.Beat beat, Effects<JobEvent> fx) {
    boolean onlyNode = job.config().agents() <= 1 && fleet.nodes().size() == 1;
    for (var digest : beat.nodes()) {
      boolean renewed = heartbeats.renews(digest.node());
      if (renewed) {
        orders.send(node.id, new ToAgent.Lease(digest.sequence(), job.highest(), onlyNode), fx);
        heartbeats.health().leased(digest.node(), fx.nowNs());
      }
      heartbeats.beat(digest.node(), renewed, fx.nowNs());
      if (job.isNewest(digest.generation()) && digest.maxStep() >= 0) {
        steps.reached(digest.maxStep());
        if (steps.asWhole()) {
          steps.reportedByScript(digest.maxStep());
        }
        figures.beat(digest, fx.nowNs());
      }
    }
  }

  /** Applies the journaled summary of heartbeats during a replay. */
  void replayed(JobEvent.Beats beats) {
    heartbeats.replayed(beats.nodes());
    steps.replayed(beats.committedStep());
  }
}
