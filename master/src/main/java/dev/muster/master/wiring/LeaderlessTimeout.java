package dev.muster.master.wiring;

import java.util.concurrent.TimeUnit;

/**
 * How long agents stay with a master that knows of no leader. The others may have one: then agents
 * that look around find it, and if there is none, looking around more often does not help. Pure.
 */
public final class LeaderlessTimeout {
  static final long FIRST_NS = TimeUnit.SECONDS.toNanos(2);
  static final long MOST_NS = TimeUnit.MINUTES.toNanos(1);

  /** An agent that asks a master that is cut off must find the leader before its lease expires. */
  static final long CUT_OFF_NS = TimeUnit.SECONDS.toNanos(4);

  private boolean everLed; // before that agents wait for the run to begin
  private boolean wasLed;
  private long sinceNs;
  private long patienceNs = FIRST_NS;

  /** Creates the timeout for a master that has not seen a leader yet. */
  public LeaderlessTimeout() {}

  /**
   * Looks again.
   *
   * @param led whether there is a leader, as far as this master knows
   * @return whether its agents are to look elsewhere now
   */
  public boolean isTooLong(long nowNs, boolean led) {
    return isTooLong(nowNs, led, false);
  }

  /**
   * Like {@link #isTooLong(long, boolean)}, for a master that knows which masters it reaches.
   *
   * @param cutOff it reaches no majority, although the others may run and have a leader
   */
  public boolean isTooLong(long nowNs, boolean led, boolean cutOff) {
    everLed |= led;
    if (led || wasLed || !everLed) {
      wasLed = led;
      sinceNs = nowNs;
      patienceNs = FIRST_NS;
      return false;
    }
    if (nowNs - sinceNs < (cutOff ? Math.min(CUT_OFF_NS, patienceNs) : patienceNs)) {
      return false;
    }
    sinceNs = nowNs;
    patienceNs = Math.min(MOST_NS, 2 * patienceNs);
    return true;
  }
}
