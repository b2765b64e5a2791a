package dev.muster.simulator.cluster;

import dev.muster.protocol.message.ToMaster.Snapshot;
import dev.muster.simulator.World;
import dev.muster.simulator.checkpoint.SharedStorage;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;

/**
 * What a job that makes its own checkpoints has saved, in the memory of hosts and on storage, and
 * what the world does to it.
 */
public final class SavedStates {
  private final World world;
  private final Cluster cluster;

  SavedStates(World world, Cluster cluster) {
    this.world = world;
    this.cluster = cluster;
  }

  /**
   * The newest step that the newest group has saved and that is whole in memory, also without one
   * host; -1 for none.
   *
   * @param without its number; -1: with all of them
   */
  public long newestInMemory(int without) {
    var reachable =
        IntStream.range(0, cluster.size())
            .filter(n -> n != without && cluster.node(n).reachable())
            .mapToObj(cluster::node)
            .toList();
    return cluster
        .groups()
        .newest()
        .map(group -> newestWhole(group.generation(), reachable))
        .orElse(-1L);
  }

  /** Returns the newest complete snapshot's step on all hosts, also where the agent has ended. */
  public long newestLeft() {
    return cluster
        .groups()
        .newest()
        .map(group -> newestWhole(group.generation(), cluster.nodes()))
        .orElse(-1L);
  }

  private long newestWhole(long generation, List<SimulatedNode> at) {
    var held = new TreeMap<Long, TreeSet<Integer>>();
    var shards = new TreeMap<Long, Integer>();
    for (var node : at) {
      for (Snapshot header : node.memory().whole(generation)) {
        held.computeIfAbsent(header.step(), step -> new TreeSet<>()).add(header.shard());
        shards.put(header.step(), cluster.saving().sharded() ? header.shards() : 1);
      }
    }
    return held.descendingMap().entrySet().stream()
        .filter(step -> step.getValue().size() >= shards.get(step.getKey()))
        .map(Map.Entry::getKey)
        .findFirst()
        .orElse(-1L);
  }

  /** Newest step on storage, -1 for none. */
  public long newestStored() {
    return cluster.storage().newest().map(SharedStorage.Checkpoint::step).orElse(-1L);
  }

  /** One of the snapshots in the node's memory is not what its header says any more. */
  public boolean damageSnapshot(int node, long draw) {
    return cluster.node(node).memory().damage(draw);
  }

  /** Everything on storage takes so many times as long for a while. */
  public boolean slowStorage(double factor, long forNs) {
    var storage = cluster.storage();
    storage.slowness(factor);
    world.after(forNs, () -> storage.slowness(1));
    return cluster.saving().on();
  }

  /** Nothing can be written to storage or read from it for a while. */
  public boolean storageOutage(long forNs) {
    var storage = cluster.storage();
    storage.out(true);
    world.after(forNs, () -> storage.out(false));
    return cluster.saving().on();
  }

  /** The newest checkpoint on storage cannot be read any more. */
  public boolean damageCheckpoint() {
    return cluster.storage().damageNewest();
  }

  /** The newest checkpoint on storage is not there any more. */
  public boolean removeCheckpoint() {
    return cluster.storage().removeNewest();
  }
}
