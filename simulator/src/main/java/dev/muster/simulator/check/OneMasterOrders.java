package dev.muster.simulator.check;

/** Once a master has sent orders, none that led before it sends any. */
final class OneMasterOrders extends Invariant {
  private long newest;

  @Override
  public void orders(long nowNs, long term) {
    if (term < newest) {
      violated(nowNs, "two masters send commands: term=" + term + " newest=" + newest);
    }
    newest = Math.max(newest, term);
  }
}
