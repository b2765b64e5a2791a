package dev.muster.worker.preload;

/** The node's memory, as far as standbys may use it. Any thread. */
public interface StandbyMemory {
  /** Returns what is left when the ranks are at their peak. */
  long spareBytes();

  /** Returns how soon the ranks could use up the memory; 0 if it is short now. */
  long msUntilExhausted();
}
