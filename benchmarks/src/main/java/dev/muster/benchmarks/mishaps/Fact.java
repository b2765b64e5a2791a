package dev.muster.benchmarks.mishaps;

import java.util.Set;

/**
 * An action or an observation of the campaign in a run. The oracles read the facts in their order.
 */
sealed interface Fact {
  /** Where a state is, which decides the mishaps that can destroy the state. */
  enum Place {
    /** The live state of ranks that have survived. */
    PROCESSES,
    /** A snapshot in shared memory or in the run folder. */
    HOST,
    /** A checkpoint of Muster. */
    STORAGE,
    /** A checkpoint that the script has saved itself. */
    SCRIPT
  }

  /** The user's line was started. */
  record Started() implements Fact {}

  /** The user's line has ended. */
  record Exited(int code) implements Fact {}

  /** A mishap has happened, at the moment that it names. */
  record Struck(Mishap mishap) implements Fact {}

  /** An outage has ended, or an edit was undone. */
  record Mended(Mishap.Kind kind) implements Fact {}

  /** A complete state was seen, or Muster has reported it as saved. */
  record Saved(Place place, long step) implements Fact {}

  /** A mishap has destroyed the states in this place. */
  record Lost(Place place) implements Fact {}

  /** The complete checkpoints in a place: those in use, and those that were set aside. */
  record Listed(Place place, Set<Long> steps, Set<Long> aside) implements Fact {}

  /** Muster's log says that it has deleted this checkpoint. */
  record DeletionLogged(long step) implements Fact {}

  /** A rank begins a step, with a state that has had this number of updates. */
  record Trains(long afterStep) implements Fact {}

  /** A rank has exported its final weights. */
  record Exported(int rank, String digest) implements Fact {}
}
