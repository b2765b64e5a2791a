package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster;
import java.util.Optional;

/**
 * Nodes that are away and may hold a later step than all that are there: without them committed
 * steps would be given up.
 */
public final class AbsentStateHolders {
  private final Fleet fleet;
  private final LostHolders lost;
  private final Heartbeats heartbeats;

  /**
   * Creates the tracker for one job.
   *
   * @param lost workers of nodes that were given up
   */
  public AbsentStateHolders(Fleet fleet, LostHolders lost, Heartbeats heartbeats) {
    this.fleet = fleet;
    this.lost = lost;
    this.heartbeats = heartbeats;
  }

  /** Whether one of them may come back in a moment: it is not given up yet. */
  boolean anySuspect() {
    return fleet.count().suspects() > 0
        && fleet.newestOfSuspects() > Math.max(0, fleet.newestStep());
  }

  /**
   * Returns a node that was declared dead, but whose workers may still hold a later step: it may
   * come back until its lease ends.
   */
  Optional<NodeId> awaited(long nowNs) {
    return lost.beyond(
        Math.max(0, fleet.newestStep()), node -> heartbeats.leaseLeftNs(node, nowNs) > 0);
  }

  /**
   * Its workers train in no group up to this one any more.
   *
   * @return false: that was known
   */
  boolean answered(ToMaster.Revoked revoked) {
    return lost.answered(revoked.node(), revoked.generation());
  }

  long leaseLeftNs(NodeId node, long nowNs) {
    return heartbeats.leaseLeftNs(node, nowNs);
  }

  /** Nodes that were given up hold nothing any more once their lease has ended. */
  void forgetFenced(long nowNs) {
    lost.forget(node -> heartbeats.leaseLeftNs(node, nowNs) == 0);
  }
}
