package dev.muster.master.jmx;

import dev.muster.protocol.RunId;
import java.util.List;

/**
 * State of a master as published to {@code type=Master}.
 *
 * @param role ACTIVE or STANDBY
 * @param activeMaster host:port of the active one's agent link
 * @param activeSinceEpochMillis 0 for a standby
 * @param journalSequence number of the newest durable entry, 0 before the first
 * @param nodes one row per agent ever seen in this run, by name
 * @param hosts what those of linked nodes say of themselves
 * @param masters empty unless this is one of several and has joined their cluster
 */
public record MasterSnapshot(
    String run,
    String role,
    long incarnation,
    String activeMaster,
    long activeSinceEpochMillis,
    long startedEpochMillis,
    String version,
    long journalSequence,
    List<NodeRow> nodes,
    List<HostRow> hosts,
    List<MasterRow> masters) {
  public MasterSnapshot {
    nodes = List.copyOf(nodes);
    hosts = List.copyOf(hosts);
    masters = List.copyOf(masters);
  }

  /** Of a run inside the user's JVM, or of one whose master is gone. */
  public static MasterSnapshot embedded(RunId run, long startedEpochMillis) {
    return new MasterSnapshot(
        run.name(), "ACTIVE", 1, "", 0, startedEpochMillis, "", 0, List.of(), List.of(), List.of());
  }

  /**
   * One agent.
   *
   * @param state nodetool's two letters: U, D, S (up, down, suspect), then N, J, L, D, X (normal,
   *     joining, leaving, draining, excluded)
   * @param workers running on it, spares included
   * @param beatAgeSeconds since its last beat, NaN before the first
   */
  public record NodeRow(
      String node,
      String address,
      String state,
      int slots,
      int workers,
      double beatAgeSeconds,
      long incarnation,
      String note) {
    /** Returns the state for a person to read. */
    public String word() {
      return state.startsWith("U") ? "up" : "down";
    }
  }
}
