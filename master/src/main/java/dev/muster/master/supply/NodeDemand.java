package dev.muster.master.supply;

import java.util.Set;
import java.util.SortedMap;

/**
 * The nodes of a run, by name.
 *
 * @param most nodes that can have ranks
 * @param sound that are in the run and can train
 * @param idle those of the sound ones that have no rank
 * @param faulty that are in the run or have left it, and must not be used again
 * @param gone that were lost or have left
 */
public record NodeDemand(
    Stage stage,
    int most,
    Set<String> sound,
    Set<String> idle,
    SortedMap<String, Absence> faulty,
    SortedMap<String, Absence> gone) {

  /** How far the run is. */
  public enum Stage {
    /** No group has formed yet, so missing nodes may still be starting. */
    STARTING,
    WAITING,
    TRAINING,
    ENDING
  }

  /**
   * Why a node does not count.
   *
   * @param host the scheduler's name for its machine
   * @param reason follows the node's name in a sentence
   * @param isLost it has stopped answering
   */
  public record Absence(String host, String reason, boolean isLost) {}
}
