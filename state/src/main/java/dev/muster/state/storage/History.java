package dev.muster.state.storage;

/**
 * The states that lead to those of one group: its own, and the earlier ones up to the step from
 * which it resumed. What earlier groups saved after that step belongs to another history, whether
 * it was rolled back or has failed to load. Pure.
 *
 * @param startStep after which the group began to train
 */
public record History(long generation, long startStep) {
  /** For a location that is known to hold one history only. */
  public static final History WHOLE = new History(0, Long.MAX_VALUE);

  /** Returns whether the state that a generation has saved of a step is part of this history. */
  public boolean includes(long step, long savedBy) {
    return step <= startStep || savedBy >= generation;
  }
}
