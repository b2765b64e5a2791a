package dev.muster.protocol.message;

import dev.muster.protocol.Nullable;
import java.util.List;

/**
 * What an agent of a named run remembers on behalf of masters that have an empty journal. It
 * describes a group only if masters of an earlier round formed it.
 *
 * @param nextWorker the lowest number that no worker of this node has had
 * @param form the command that formed the node's newest group; null if none
 * @param trained whether the node's members have committed a step in that group
 * @param saveEvery steps between two snapshots in that group, as last commanded
 * @param parts which shard each rank of that group holds; empty if no worker has reported it
 * @param sharded whether each worker holds only a shard of the state
 * @param unit what the workers' throughput counts; empty if no worker has reported it
 */
public record NodeHistory(
    int nextWorker,
    @Nullable ToAgent.Form form,
    boolean trained,
    int saveEvery,
    List<Integer> parts,
    boolean sharded,
    String unit) {

  /** The history of an agent that has none. */
  public static final NodeHistory NONE = new NodeHistory(0, null, false, 0, List.of(), false, "");
}
