package dev.muster.master.job.group;

import dev.muster.master.job.state.GroupEndCause;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Recoveries;
import dev.muster.protocol.core.Effects;

/**
 * Passes the state from the workers of a group that has ended to the new workers of a reload.
 * Workers that outlive their group stay if they cannot save.
 */
public final class WorkerHandover {
  private final JobView job;

  private final Recoveries recoveries;
  private final QuorumWait gathering;
  private final LayoutHandover memory;

  /**
   * Creates the handover for the reloads of one job.
   *
   * @param memory has members save their state in the memory of their hosts
   */
  public WorkerHandover(
      JobView job, Recoveries recoveries, QuorumWait gathering, LayoutHandover memory) {
    this.job = job;

    this.recoveries = recoveries;
    this.gathering = gathering;
    this.memory = memory;
  }

  /** Has the former workers save their state, and returns whether they have all answered. */
  boolean hasSaved(Effects<JobEvent> fx) {
    return memory.answered("a reload", fx);
  }

  /** Returns whether the former workers may go, after {@link #hasSaved}. */
  boolean isSafe() {
    return memory.safe();
  }

  /**
   * Replaces each member on its own node, whose memory has its state.
   *
   * @param afterFailure whether the group before has ended because a reload failed
   */
  void start(boolean afterFailure, Effects<JobEvent> fx) {
    if (afterFailure) { // the end of the failed group may have looked like a recovery's start
      recoveries.wish(GroupEndCause.of(Reloads.CAUSE), job.group().generation(), fx.nowNs());
    }
    for (var member : job.group().members().stream().limit(job.spec().workers()).toList()) {
      gathering.replace(member.worker().node(), fx);
    }
    gathering.launch(fx);
  }
}
