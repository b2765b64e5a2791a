package dev.muster.simulator.cluster;

import dev.muster.master.account.FleetListener;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.simulator.checkpoint.Part;
import dev.muster.simulator.checkpoint.SharedStorage;
import dev.muster.simulator.checkpoint.StateId;
import java.util.List;

/**
 * Hears what changes in the world, at the moment it changes and before the next change. Only
 * listens: the world is the same with and without it. Every call costs the world O(1); a survivor
 * that enters its next group is one call, a step none.
 */
public interface ClusterListener extends FleetListener {
  /** Hears nothing. */
  ClusterListener NONE = new ClusterListener() {};

  /**
   * A worker stops stepping without ending, told before {@link #hung}; or one that did is gone,
   * told before {@link #ended}.
   *
   * @param still whether it is there
   */
  default void hangs(long nowNs, WorkerId worker, boolean still) {}

  /** Others do not reach this host any more, or again; beside {@link #hostDown}. */
  default void reachable(long nowNs, int node, boolean now) {}

  /** An agent starts a worker or lets it enter a group though the lease of its ranks is over. */
  default void unleased(long nowNs, int node, String order) {}

  /**
   * One of several masters leads from now on.
   *
   * @param entries of the journal that it goes on from
   */
  default void leads(long nowNs, int master, long term, List<byte[]> entries) {}

  /**
   * The master that leads in this term was told that an entry counts.
   *
   * @param begins no entry before it is needed
   */
  default void journalled(long nowNs, long term, byte[] entry, boolean begins) {}

  /** The job's core of that term sends an order. */
  default void orders(long nowNs, long term) {}

  /** An agent gets an order of a master that led in this term. */
  default void ordered(long nowNs, int node, long term, ToAgent order) {}

  /** A node is the first to hear the order that makes a group. */
  default void opened(long nowNs, ToAgent.Form form) {
    opened(nowNs, form.group().generation().number(), form.group().worldSize());
  }

  /**
   * Only of a job that makes checkpoints: before {@link #trains}, what each rank put its state
   * together from, in rank order.
   */
  default void restored(long nowNs, ToAgent.Form form, List<List<Part>> byRank) {}

  /**
   * Only of a job that makes checkpoints: what lies in a node's memory, which its agent is about to
   * tell.
   */
  default void counted(long nowNs, int node, List<ToMaster.Snapshot> snapshots) {}

  /**
   * Only of a job that makes checkpoints: a group begins to train.
   *
   * @param sound the saved states that it could have loaded, from its order until now
   * @param stored the checkpoints in that time, also the damaged ones
   */
  default void resumed(
      long nowNs, long generation, long startStep, List<StateId> sound, List<StateId> stored) {}

  /** Only of a job that makes checkpoints: a commit has removed one, and has left these. */
  default void deleted(
      long nowNs, SharedStorage.Checkpoint gone, List<SharedStorage.Checkpoint> left) {}

  /** Only of a job that makes checkpoints: one was committed. */
  default void checkpointed(long nowNs, SharedStorage.Checkpoint checkpoint) {}

  /**
   * Members of a node do not know the last step of their group, which has just {@link #stopped}:
   * they hold the one before. Told within {@link #stopped}'s moment, after it.
   *
   * @param workers them all, also the one whose end {@link #ended} or {@link #hung} is about to
   *     tell
   */
  default void inDoubt(long nowNs, int node, long generation, int workers) {}
}
