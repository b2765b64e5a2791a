package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import java.util.Optional;

/** Snapshots that have to be here before the members of a group are told of it. */
final class AwaitedFetch {
  /** Times in one start timeout that the master hears of a fetch which goes on. */
  private static final int TOLD = 4;

  private ToAgent.Fetch order; // null: none
  private long toldNs; // when the fetch began, or the master heard of it last

  void order(ToAgent.Fetch newer) {
    order = newer;
  }

  /** What is to be fetched for this group, from now on. */
  Optional<ToAgent.Fetch> begin(Generation generation, Effects<AgentEvent> fx) {
    toldNs = fx.nowNs();
    return Optional.ofNullable(order).filter(o -> o.generation().equals(generation));
  }

  boolean isOrdered() {
    return order != null;
  }

  void ended() {
    order = null;
  }

  /**
   * The master waits longer while there is progress; what makes none fails by itself.
   *
   * @return whether it is to hear of it now
   */
  boolean tellsProgress(long startTimeoutNs, Effects<AgentEvent> fx) {
    boolean due = fx.nowNs() - toldNs >= startTimeoutNs / TOLD;
    toldNs = due ? fx.nowNs() : toldNs;
    return due;
  }
}
