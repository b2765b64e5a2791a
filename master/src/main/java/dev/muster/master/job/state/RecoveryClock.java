package dev.muster.master.job.state;

import dev.muster.protocol.Generation;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.protocol.run.Recovery;

/**
 * Timestamps of one recovery by the master's clock, in ns. Phases follow each other without gaps,
 * so they sum to the total. A group that ends to take in more workers passes the same phases
 * without a failure.
 */
public final class RecoveryClock {
  public final Generation revoked;
  public final boolean grows;
  private static final long NOT_MEASURED = -1;

  private final long heardNs;
  private GroupEndCause cause;
  private long detectNs;
  private long decidedNs;
  private long decisionTookNs = NOT_MEASURED;
  private long revokedNs;
  private long joinedNs;
  private long restoredNs;
  private long steppedNs;
  private Recovery.Kind kind = Recovery.Kind.REBUILD;
  private long stepsLost;
  private long reachedBefore;
  private boolean isCounted = true; // no rank can have got beyond reachedBefore unseen
  private int incidents = 1;
  private Generation restarted; // a restarted group that has made no step; null: none

  /** Starts the clock when the master hears of a failure. */
  public RecoveryClock(GroupEndCause cause, Generation revoked, long nowNs) {
    this(cause, revoked, false, nowNs);
  }

  private RecoveryClock(GroupEndCause cause, Generation revoked, boolean grows, long nowNs) {
    this.cause = cause;
    this.grows = grows;
    this.revoked = revoked;
    // A new master dates its last contact with a node ahead, so that the node has time to
    // reconnect.
    this.detectNs = Math.max(0, cause.detectNs());
    this.heardNs = nowNs;
    this.decidedNs = nowNs;
  }

  /** Starts the clock for a group that is revoked to grow, without a failure. */
  public static RecoveryClock ofGrowth(GroupEndCause cause, Generation revoked, long nowNs) {
    return new RecoveryClock(cause, revoked, true, nowNs);
  }

  /** Why the group ended, as far as is known. */
  public GroupEndCause cause() {
    return cause;
  }

  /** Returns when the master heard of the failure. */
  public long heardNs() {
    return heardNs;
  }

  /** The master has decided to end the group. */
  public void decided(long nowNs) {
    decidedNs = nowNs;
    decisionTookNs = NOT_MEASURED;
    restarted = null;
  }

  /** The event that decided the group's end has been handled. */
  void eventTook(long ns) {
    if (decisionTookNs == NOT_MEASURED) {
      decisionTookNs = ns;
    }
  }

  /** Records another failure during this recovery. */
  public void another(GroupEndCause failure, long nowNs) {
    if (!explained(failure, nowNs)) {
      incidents++;
    }
  }

  /** Whether this is the failure of which only a sign was seen. */
  public boolean explained(GroupEndCause failure, long nowNs) {
    if (!cause.sign()) {
      return false;
    }
    cause = failure;
    detectNs = Math.max(0, failure.detectNs() - (nowNs - heardNs));
    return true;
  }

  /** The members have left the group. */
  public void revoked(long nowNs) {
    revokedNs = nowNs;
  }

  /** The next group is formed, this many steps behind the step that training had reached. */
  public void formed(Recovery.Kind kind, long reached, long stepsLost, boolean isExact) {
    // A rollback, or a replacement, stands even if the group that made it ends before its step.
    if (!lostSteps() && kind != Recovery.Kind.REBUILD) {
      this.kind = kind;
    }
    this.stepsLost = Math.max(this.stepsLost, stepsLost);
    isCounted = reached > reachedBefore ? isExact : isCounted;
    reachedBefore = Math.max(reachedBefore, reached);
  }

  /** Returns the step that a script had reached before it was restarted as a whole. */
  long reachedBefore() {
    return reachedBefore;
  }

  /** Returns the group whose first step is awaited after it has begun, or null. */
  Generation restarted() {
    return restarted;
  }

  /** This group runs the script again from its first line. */
  void restarted(Generation generation) {
    restarted = generation;
    kind = Recovery.Kind.RESTART;
  }

  /** Whether a group had to start from before the last committed step. */
  boolean lostSteps() {
    return stepsLost > 0;
  }

  /** All members of the next group have reached this milestone. */
  public void reached(Milestone milestone, long nowNs) {
    switch (milestone) {
      case JOINED -> joinedNs = nowNs;
      case RESTORED -> restoredNs = nowNs;
      case STEPPED -> steppedNs = nowNs;
      default -> throw new IllegalArgumentException("milestone=" + milestone);
    }
  }

  /**
   * Reports a recovery whose first step is done.
   *
   * @param generation the group that the recovery has formed
   * @param evidence is appended to the cause
   */
  public Recovery report(Generation generation, String evidence) {
    return report(generation, evidence, ms(steppedNs - restoredNs), stepsLost);
  }

  private Recovery report(Generation generation, String evidence, double firstMs, long redone) {
    String more = incidents == 1 ? "" : " and " + (incidents - 1) + " more";
    long tookNs = Math.clamp(decisionTookNs, 0, Math.max(0, revokedNs - decidedNs));
    return new Recovery(
        generation.number(),
        cause.text() + more + evidence,
        ms(detectNs),
        ms(decidedNs - heardNs + tookNs),
        ms(revokedNs - decidedNs - tookNs),
        ms(joinedNs - revokedNs),
        ms(restoredNs - joinedNs),
        firstMs,
        ms(detectNs + steppedNs - heardNs),
        isCounted ? redone : Recovery.UNKNOWN,
        kind);
  }

  /** Reports a restart of the script whose first step was not seen. */
  Recovery reportRestart(String evidence) {
    return report(restarted, evidence, Double.NaN, Recovery.UNKNOWN);
  }

  /** Reports a restart of the script, which has chosen by itself where to resume. */
  Recovery reportFirstStep(long step, long nowNs, String evidence) {
    steppedNs = nowNs;
    long redone = Math.max(0, reachedBefore() - (step - 1));
    return report(restarted, evidence, ms(steppedNs - restoredNs), redone);
  }

  private static double ms(long ns) {
    return ns / 1e6;
  }
}
