package dev.muster.worker.host;

import dev.muster.protocol.message.ToMaster;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.worker.agent.AgentAction;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * The steps that this node must not overwrite: the newest that has reached the peers of all nodes,
 * and the step that is being copied to them. Any thread.
 *
 * <p>A large shard of a script stays in the buffer that its rank has written it to, so a node needs
 * two buffers for its own shards and two for its peer's shards. Other shards are copied on their
 * own node as well, which never keeps their rank from saving.
 */
final class HeldSnapshots {
  /** A smaller shard is quickly copied on its own node. */
  static final long IN_PLACE_BYTES_MIN = 32 << 20;

  private final SnapshotPlaces places;
  private final Set<String> inPlace = ConcurrentHashMap.newKeySet();
  private final Queue<String> orphans = new ConcurrentLinkedQueue<>();
  private volatile AgentAction.HoldSnapshots held = AgentAction.HoldSnapshots.NONE;

  HeldSnapshots(SnapshotPlaces places) {
    this.places = places;
  }

  void hold(AgentAction.HoldSnapshots steps) {
    held = steps;
  }

  boolean isHeld(SnapshotPoint point) {
    return held.holds(point.generation(), point.step());
  }

  /** Returns whether the job would resume from this snapshot after the loss of a host. */
  boolean isCopied(SnapshotPoint point) {
    ToMaster.Stored copied = held.copied();
    return copied.generation().number() == point.generation() && copied.step() == point.step();
  }

  /** Records whether the buffers of this name keep the held steps themselves. */
  void inPlace(String name, boolean keepsThem) {
    if (keepsThem) {
      inPlace.add(name);
    } else {
      inPlace.remove(name);
    }
  }

  boolean isInPlace(String name) {
    return inPlace.contains(name);
  }

  /** Returns whether this node needs these snapshots for a shard of the copied step. */
  boolean needs(String name) {
    return isInPlace(name)
        && SnapshotCensus.of(places).complete().stream()
            .anyMatch(found -> found.name().equals(name) && isCopied(found.point()));
  }

  /** The rank that wrote these snapshots has ended. */
  void orphaned(String name) {
    if (isInPlace(name)) {
      orphans.add(name);
    }
  }

  /**
   * Gives a new rank the buffers of a rank that has ended. Those buffers have to stay until the
   * next round of copies, and additional buffers would double the memory for that time.
   */
  void passOn(String successor) {
    for (String name = orphans.poll(); name != null; name = orphans.poll()) {
      if (needs(name) && places.rename(name, successor)) {
        inPlace.remove(name);
        inPlace.add(successor);
        return;
      }
    }
  }
}
