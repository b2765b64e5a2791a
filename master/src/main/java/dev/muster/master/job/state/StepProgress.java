package dev.muster.master.job.state;

import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.fleet.Worker;
import dev.muster.protocol.SkippedBatches;
import java.util.OptionalLong;

/**
 * How far a job has come, and which step a member that has fallen silent may hold: a later one than
 * the master knows of, since the master is not told of every step.
 */
public final class StepProgress {
  private final LostHolders lostHolders;
  private long start;
  private long committed;
  private SkippedBatches skipped = SkippedBatches.NONE; // since training went back
  private boolean lastTold; // by a member of the group that has ended
  private boolean someStopped; // a member of the newest group has left it
  private boolean witnessed;
  private long told; // newest that agents knew of when they registered
  private boolean someRestored; // a node has told that its members hold the state of the group
  private boolean asWhole;
  private boolean anySeen;
  private long usualStepNs; // 0: no node of the newest group has told it

  /** None is made yet. */
  public StepProgress(LostHolders lostHolders) {
    this.lostHolders = lostHolders;
  }

  /** The step that the newest group went on from. */
  public long start() {
    return start;
  }

  /** Returns the batches of the data that training skips. */
  public SkippedBatches skipped() {
    return skipped;
  }

  /** Instead of those before. */
  public void skip(SkippedBatches batches) {
    skipped = batches;
  }

  /** Newest one that is known to be committed. */
  public long committed() {
    return committed;
  }

  /** A group is formed that goes on from this step; later ones are made again. */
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
   * A member has left its group, so the others cannot get far beyond the last step that it
   * reported.
   *
   * @param step that it holds; -1: none, as after an update that was not committed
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

  /** Returns whether the steps that the next group makes again can be counted. */
  public boolean isEndWitnessed() {
    return someStopped || witnessed;
  }

  /** Returns whether {@link #committed} is the newest group's last step, or a few before. */
  public boolean isEndKnown() {
    return someStopped;
  }

  /**
   * A script that keeps its state to itself reports this step. It counts from 1 again in its next
   * training, which a node whose heartbeat lags behind the others' does not look like.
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

  /** Notes what a group has shown when it began. */
  public void asWhole(boolean restarted) {
    asWhole = restarted;
  }

  /** Returns whether the script may make steps of which none has been reported. */
  public boolean unseen() {
    return asWhole && !anySeen;
  }

  /** An agent that registers knows of this one. */
  public void told(long step) {
    told = Math.max(told, step);
  }

  /** Newest one that an agent of the newest group knew of when it registered. */
  public long told() {
    return told;
  }

  /** As the journal says, which knows of no later one. */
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

  /** Returns the longest step time that a node of the newest group has told. */
  public OptionalLong usualStepNs() {
    return usualStepNs == 0 ? OptionalLong.empty() : OptionalLong.of(usualStepNs);
  }

  /** A node of the group that is being formed tells; of the others it is not known. */
  public void someRestored() {
    someRestored = true;
  }

  /**
   * A member of the group that has ended tells which step it holds, and knows that no other can
   * hold a later one. One that is in doubt tells nothing of others: see {@link #stoppedAt}.
   */
  public void last(long step) {
    stoppedAt(step);
    if (!lastTold && step >= 0) {
      lastTold = true;
      lostHolders.lastStep(committed);
    }
  }

  /** A worker is not heard of any more, and may live on with what it holds. */
  public void lost(Worker worker, Phase phase) {
    lostHolders.add(worker.id, worker.member() ? mostHeld(worker, phase) : worker.appliedStep());
  }

  /** Newest step that a member may hold which is not heard of any more; -1: none. */
  public long mostHeld(Worker member, Phase phase) {
    boolean newcomer = member.appliedStep() < 0 && phase == Phase.JOINING;
    if (newcomer && !someRestored || phase == Phase.ORDERED) {
      return member.appliedStep();
    }
    return lastTold ? Math.max(member.appliedStep(), committed) : LostHolders.ANY_STEP;
  }
}
