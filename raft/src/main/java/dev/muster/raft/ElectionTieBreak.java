package dev.muster.raft;

import java.util.concurrent.TimeUnit;

/**
 * Breaks the tie among members that want to lead at the same moment: the lowest address goes first.
 * Otherwise each would vote for itself, and there would be no leader before the next election. One
 * thread.
 */
final class ElectionTieBreak {
  /** Longer than an election among hosts of one network; after it any member may lead. */
  private static final long LET_NS = TimeUnit.MILLISECONDS.toNanos(250);

  private final Master own;
  private boolean granted;
  private long grantedNs;

  ElectionTieBreak(Master own) {
    this.own = own;
  }

  /** This member would vote for another one. */
  void granted(Master other, long nowNs) {
    if (other.address().compareTo(own.address()) < 0) {
      granted = true;
      grantedNs = nowNs;
    }
  }

  /** Whether another one goes first now. */
  boolean lets(long nowNs) {
    return granted && nowNs - grantedNs < LET_NS;
  }
}
