package dev.muster.protocol.run;

/** What a run is doing, from an operator's view. {@link RunState} is the phase of its master. */
public enum Condition {
  /** The ranks have yet to make their first step after a start, a pause or a planned change. */
  STARTING,
  /** The ranks run, and no step of the run has ever been reported. */
  RUNNING,
  TRAINING,
  /** The next step takes much longer than recent steps. */
  WAITING_FOR_STEP,
  /** No step has followed the last failure yet. */
  RECOVERING,
  PAUSED,
  ENDING,
  STOPPED,
  FAILED,
  SUCCEEDED,
  /** The master's last report is too old to tell. */
  NOT_ANSWERING;

  /** Returns the condition as far as the master's phase shows it. */
  public static Condition of(RunState state) {
    return switch (state) {
      case PENDING, FORMING -> STARTING;
      case RUNNING -> TRAINING;
      case RECOVERING -> RECOVERING;
      case DRAINING -> ENDING;
      case SUCCEEDED -> SUCCEEDED;
      case FAILED -> FAILED;
      case CANCELLED -> STOPPED;
    };
  }
}
