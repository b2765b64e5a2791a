package dev.muster.simulator.cluster;

import dev.muster.protocol.local.ToWorker;

/** What the ranks of a command do. They get their rank at their launch, and enter no group. */
interface CommandRanks {
  /** The behavior for a job of managed workers, which does nothing. */
  CommandRanks NONE = new CommandRanks() {};

  /** The process has come to its training. */
  default void started(SimulatedNode node, SimulatedWorker rank) {}

  /** The rank's agent has sent this message. */
  default void told(SimulatedWorker rank, ToWorker message) {}

  /** Returns whether the process outlives a SIGTERM, because it ends after its step. */
  default boolean holdsSignal(SimulatedWorker rank) {
    return false;
  }
}
