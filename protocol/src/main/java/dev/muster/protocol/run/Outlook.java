package dev.muster.protocol.run;

/**
 * What the master would do now, at an operator's request or after a failure.
 *
 * @param recovers a failure has ended a group, and no step has followed
 * @param inPlace another rank has a replica of each rank's state, and keeps its process
 * @param snapshotStep the newest step that is due to be in a snapshot; {@link #NO_SNAPSHOTS} if
 *     only the script saves its state
 * @param stepLagMillis how long the master had known its newest step when it first reported that
 *     step
 */
public record Outlook(
    boolean paused,
    boolean recovers,
    boolean canPause,
    boolean canSave,
    boolean inPlace,
    long snapshotStep,
    long stepLagMillis) {
  public static final long NO_SNAPSHOTS = -1;

  /** Returns the outlook of a report that has none, as in the files of earlier releases. */
  static Outlook unknown(RunState state) {
    return new Outlook(false, state == RunState.RECOVERING, false, false, false, NO_SNAPSHOTS, 0);
  }
}
