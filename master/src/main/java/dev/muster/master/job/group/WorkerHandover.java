package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.state.GroupEndCause;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Recoveries;
import dev.muster.protocol.core.Effects;

/** Managed workers outlive their group, so they stay if they cannot save for a reload. */
public final class WorkerHandover implements ReloadHandover {
  private final JobView job;
  private final Fleet fleet;
  private final Recoveries recoveries;
  private final QuorumWait gathering;
  private final LayoutHandover memory;

  /**
   * For the reloads of one job.
   *
   * @param memory has members save what they hold in the memory of their hosts
   */
  public WorkerHandover(
      JobView job,
      Fleet fleet,
      Recoveries recoveries,
      QuorumWait gathering,
      LayoutHandover memory) {
    this.job = job;
    this.fleet = fleet;
    this.recoveries = recoveries;
    this.gathering = gathering;
    this.memory = memory;
  }

  @Override
  public boolean hasSaved(Effects<JobEvent> fx) {
    return memory.answered("a reload", fx);
  }

  @Override
  public boolean isSafe() {
    return memory.safe();
  }

  /** Each member is replaced on its own node, whose memory has its state. */
  @Override
  public void start(boolean afterFailure, Effects<JobEvent> fx) {
    if (afterFailure) { // the end of the failed group may have looked like a recovery's start
      recoveries.wish(GroupEndCause.of(Reloads.CAUSE), job.group().generation(), fx.nowNs());
    }
    for (var member : job.group().members().stream().limit(job.spec().workers()).toList()) {
      var node = fleet.node(member.worker().node());
      if (fleet.on(node).size() < node.slots()) {
        gathering.replace(node.id, fx);
      }
    }
    gathering.launch(fx);
  }
}
