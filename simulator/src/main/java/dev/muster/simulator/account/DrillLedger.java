package dev.muster.simulator.account;

import dev.muster.master.account.Ledger;
import dev.muster.simulator.cluster.ClusterListener;

/** The account of a simulated fleet. */
public final class DrillLedger extends Ledger implements ClusterListener {
  /**
   * Creates the ledger for {@code nodes} nodes with {@code slots} slots each, all down at first.
   */
  public DrillLedger(int nodes, int slots) {
    super(nodes, slots);
  }
}
