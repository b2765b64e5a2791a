package dev.muster.simulator.account;

import dev.muster.master.account.History;
import dev.muster.simulator.cluster.ClusterListener;

/** The history of a simulated fleet. */
public final class DrillHistory extends History implements ClusterListener {
  /** Creates the history of a fleet with this many nodes. */
  public DrillHistory(int nodes) {
    super(nodes);
  }
}
