package dev.muster.master.job.state;

import dev.muster.master.job.fleet.Fleet;

/** How many processes one node gets. */
public final class WorkersPerNode {
  private final JobView job;
  private final Fleet fleet;

  /** Of the nodes of this fleet. */
  public WorkersPerNode(JobView job, Fleet fleet) {
    this.job = job;
    this.fleet = fleet;
  }

  /**
   * Of {@code processes}: for the first group, also of another master, its share as long as
   * expected nodes may still be on their way, which is until last call after the first one; later
   * any number.
   */
  public int ofNode(int processes, long nowNs) {
    if (!job.firstGroup() && !job.nodesReturn()) {
      return Integer.MAX_VALUE;
    }
    int expected = job.config().agents();
    boolean complete =
        fleet.usableNodes() >= expected || nowNs - fleet.earliestNs() >= job.spec().lastCallNs();
    return !complete ? Math.ceilDiv(processes, expected) : Integer.MAX_VALUE;
  }

  /** How many ranks one node may have, whatever became of the others. */
  public int mostRanks() {
    int most = job.config().ranksPerAgent();
    return most == 0 ? Integer.MAX_VALUE : most;
  }
}
