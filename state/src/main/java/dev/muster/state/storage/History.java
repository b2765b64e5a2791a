package dev.muster.state.storage;

/**
 * The lineage of one group's states: the group's own states, and the earlier states up to the step
 * from which it resumed. States that earlier groups saved after that step belong to another
 * history, whether they were rolled back or have failed to load. Pure.
 *
 * @param startStep the step after which the group began to train
 */
public record History(long generation, long startStep) {
  /** For a location that is known to hold one history only. */
  public static final History WHOLE = new History(0, Long.MAX_VALUE);

  /** Returns whether the state that a generation has saved of a step is part of this history. */
  public boolean includes(long step, long savedBy) {
    return step <= startStep || savedBy >= generation;
  }
}
