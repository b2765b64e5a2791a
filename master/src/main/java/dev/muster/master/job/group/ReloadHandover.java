package dev.muster.master.job.group;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Effects;

/** How the state passes from the workers of a group that has ended to those of a reload. */
public interface ReloadHandover {
  /** Has the former workers save their state, and returns whether they are through with it. */
  boolean hasSaved(Effects<JobEvent> fx);

  /** Returns whether the former workers may go, after {@link #hasSaved}. */
  boolean isSafe();

  /**
   * Starts the new workers.
   *
   * @param afterFailure whether the group before has ended because a reload failed
   */
  void start(boolean afterFailure, Effects<JobEvent> fx);

  /** The ranks of a command save as they exit, and the next ones start with their group. */
  final class OfCommand implements ReloadHandover {
    @Override
    public boolean hasSaved(Effects<JobEvent> fx) {
      return true;
    }

    @Override
    public boolean isSafe() {
      return true;
    }

    @Override
    public void start(boolean afterFailure, Effects<JobEvent> fx) {}
  }
}
