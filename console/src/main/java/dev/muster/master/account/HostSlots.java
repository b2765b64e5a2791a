package dev.muster.master.account;

/**
 * The slots of one node. A spare beside ranks waits for one of their GPUs, so a node is taken to
 * have as many GPUs as it has had ranks at once. A node that has had no rank is idle as a whole.
 */
final class HostSlots {
  /** The node's number in the history. */
  final int index;

  int workers;
  boolean down;
  boolean leaves;
  private int slots;
  private int members;
  private int gpus;
  private long sinceNs;
  private long slotNs;
  private long presentNs;
  private long earlierSurplusNs;

  HostSlots(int index) {
    this.index = index;
  }

  int slots() {
    return slots;
  }

  void resize(int count, long nowNs) {
    advance(nowNs);
    slots = count;
  }

  void addMembers(int count) {
    members += count;
    gpus = Math.max(gpus, members);
  }

  /** Leaves out the time between these two moments. */
  void skip(long fromNs, long toNs) {
    advance(fromNs);
    sinceNs = toNs;
  }

  /** The node may come back with another number of ranks. */
  void forgetRanks(long nowNs) {
    earlierSurplusNs = surplusNs(nowNs);
    slotNs = presentNs = gpus = 0;
  }

  /** Returns the time of the slots that have no GPU. */
  long surplusNs(long nowNs) {
    advance(nowNs);
    return earlierSurplusNs + (gpus == 0 ? 0 : Math.max(0, slotNs - gpus * presentNs));
  }

  private void advance(long nowNs) {
    slotNs += slots * (nowNs - sinceNs);
    presentNs += slots > 0 ? nowNs - sinceNs : 0;
    sinceNs = nowNs;
  }
}
