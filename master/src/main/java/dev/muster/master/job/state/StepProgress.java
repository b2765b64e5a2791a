package dev.muster.master.job.state;

import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.fleet.Worker;
import dev.muster.protocol.SkippedBatches;
import java.util.OptionalLong;

/**
 * Tracks a job's committed step, and which step a silent member may hold. That step may be later
 * than the master knows, since the master is not told of every step.
 */
public final class StepProgress {
  private final LostHolders lostHolders;
  private long start;
  private long committed;
  private SkippedBatches skipped = SkippedBatches.NONE; // since a rollback
  private boolean lastTold; // a member has reported the ended group's last step
  private boolean someStopped; // a member of the newest group has left it
  private boolean witnessed;
  private long told; // the newest step that agents reported when they registered
  private boolean someRestored; // a node has reported that its members hold the group's state
  private boolean asWhole;
  private boolean anySeen;
  private long usualStepNs; // 0: no node of the newest group has reported a step time

  /** Creates the progress of a job that has made no step. */
  public StepProgress(LostHolders lostHolders) {
    this.lostHolders = lostHolders;
  }

  /** The step that the newest group resumed from. */
  public long start() {
    return start;
  }

  /** Returns the batches of the data that training skips. */
  public SkippedBatches skipped() {
    return skipped;
  }

  /** Replaces the batches that training skips. */
  public void skip(SkippedBatches batches) {
    skipped = batches;
  }

  /** Returns the newest step that is known to be committed. */
  public long committed() {
    return committed;
  }

  /** A group is formed that resumes from this step; later steps are redone. */
  public void goOnFrom(long step) {
    start = step;
    committed = step;
    told = step;
  }

  /** Records that a worker holds this step, so it is committed. */
  public void reached(long step) {
    committed = Math.max(committed, step);
    anySeen |= step > 0;
  }

  /**
   * A member has left its group, so the other members cannot get far beyond the last step that it
   * reported.
   *
   * @param step the step that the member holds; -1: none, as after an update that was not committed
   */
  public void stoppedAt(long step) {
    reached(step);
    someStopped = true;
  }

  /** A rank that has ended, or the ranks' logs, tell the last step of the newest group. */
  public void witnessed(long step) {
    reached(step);
    witnessed |= step > 0;
  }

  /** Returns whether the steps that the next group redoes can be counted. */
  public boolean isEndWitnessed() {
    return someStopped || witnessed;
  }

  /** Returns whether {@link #committed} is the newest group's last step, or a few before. */
  public boolean isEndKnown() {
    return someStopped;
  }

  /**
   * A script that keeps its state to itself reports this step. A step below half of the committed
   * step shows that the script counts from 1 again in its next training; a late heartbeat does not
   * lag so far.
   */
  public void reportedByScript(long step) {
    if (step > 0 && step < committed / 2) {
      committed = step;
    }
  }

  /** Returns whether the script keeps its state to itself, and is restarted as a whole. */
  public boolean asWhole() {
    return asWhole;
  }

  /** Records whether the script is restarted as a whole, which a group shows when it begins. */
  public void asWhole(boolean restarted) {
    asWhole = restarted;
  }

  /** Returns whether the script may make steps of which none has been reported. */
  public boolean unseen() {
    return asWhole && !anySeen;
  }

  /** An agent that registers knows of this step. */
  public void told(long step) {
    told = Math.max(told, step);
  }

  /** Returns the newest step that an agent of the newest group knew of when it registered. */
  public long told() {
    return told;
  }

  /** Sets the committed step from the journal, which knows of no later step. */
  public void replayed(long step) {
    committed = step;
    anySeen |= step > 0;
  }

  /** Records that the group is told to begin; how far it will come is unknown. */
  public void begin() {
    lastTold = false;
    someRestored = false;
    someStopped = false;
    witnessed = false;
    usualStepNs = 0;
  }

  /** A node of the newest group has timed its steps, without pauses such as evaluations. */
  public void timed(long stepNs) {
    usualStepNs = Math.max(usualStepNs, stepNs);
  }

  /** Returns the longest step time that a node of the newest group has reported. */
  public OptionalLong usualStepNs() {
    return usualStepNs == 0 ? OptionalLong.empty() : OptionalLong.of(usualStepNs);
  }

  /** A node of the forming group has restored the state; other nodes may not have. */
  public void someRestored() {
    someRestored = true;
  }

  /**
   * A member of the ended group reports its step, and knows that no other member can hold a later
   * step. A member that is in doubt says nothing about the other members: see {@link #stoppedAt}.
   */
  public void last(long step) {
    stoppedAt(step);
    if (!lastTold && step >= 0) {
      lastTold = true;
      lostHolders.lastStep(committed);
    }
  }

  /** A worker has fallen silent, and may still be alive and hold its state. */
  public void lost(Worker worker, Phase phase) {
    lostHolders.add(worker.id, worker.member() ? mostHeld(worker, phase) : worker.appliedStep());
  }

  /** Returns the newest step that a silent member may hold; -1: none. */
  public long mostHeld(Worker member, Phase phase) {
    boolean newcomer = member.appliedStep() < 0 && phase == Phase.JOINING;
    if (newcomer && !someRestored || phase == Phase.ORDERED) {
      return member.appliedStep();
    }
    return lastTold ? Math.max(member.appliedStep(), committed) : LostHolders.ANY_STEP;
  }
}
