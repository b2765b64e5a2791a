package dev.muster.master.job.group;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.Exit;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;

/**
 * Lets ranks that exit with their group take a snapshot first, so that a pause, a resize or a
 * reload redoes no step. The first exit ends the group.
 */
public final class SnapshotHalt {
  private final JobState state;
  private final DrainHalt halt;
  private String cause = "";

  /** Creates the halt for the groups of one job. */
  public SnapshotHalt(JobState state, Fleet fleet, AgentCommands orders) {
    this.state = state;
    this.halt = new DrainHalt(state, fleet, orders);
  }

  /** Returns false if the group can end at once, because a halt would save nothing. */
  boolean begin(String cause, Effects<JobEvent> fx) {
    boolean maySave = state.haltsAtSnapshot() || state.hasStandIns(); // in the script's own way
    if (state.phase() == Phase.TRAINING && maySave && !halt.begun()) {
      this.cause = cause;
      halt.begin(fx);
    }
    return halts() && !isOverdue(fx);
  }

  /** Returns whether the members have been told to halt, and their group has not ended yet. */
  boolean halts() {
    return state.phase() == Phase.TRAINING && halt.begun();
  }

  String cause() {
    return cause;
  }

  /** Hang detection is off during a halt, so a step that never ends needs a limit. */
  private boolean isOverdue(Effects<JobEvent> fx) {
    long leftNs = halt.beganNs() + ToMaster.Leaving.UNHURRIED_NS - fx.nowNs();
    if (leftNs > 0) {
      fx.timer("halt", leftNs, new JobEvent.Recheck());
    }
    return leftNs <= 0;
  }

  /** Returns whether this exit answers the halt. */
  boolean explains(Exit exit, Worker worker) {
    return halt.begun() && worker.member() && (exit.terminated() || exit.success());
  }

  void repeat(NodeId node, Effects<JobEvent> fx) {
    if (halt.begun()) {
      halt.ask(node, fx);
    }
  }

  void masterReplaced(long nowNs) {
    halt.masterReplaced(nowNs);
  }
}
