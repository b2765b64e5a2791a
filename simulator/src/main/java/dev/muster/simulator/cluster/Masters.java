package dev.muster.simulator.cluster;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.run.Result;
import dev.muster.simulator.LinkQuality;
import dev.muster.simulator.World;
import java.util.Map;
import java.util.function.Consumer;

/**
 * The masters of a simulated cluster, and how its agents reach them: one master with a journal of
 * its own, or several with a replicated one. The methods named after faults inject them; each
 * returns false if there was no target. With several masters, {@code which} selects one: 0 is the
 * leader, 1 the next.
 */
public interface Masters {
  /** One, with a journal of its own. */
  Way ONE = SimulatedMaster::new;

  /** Makes those of a world. */
  @FunctionalInterface
  interface Way {
    /**
     * The cluster has no nodes yet.
     *
     * @param violations told of every broken invariant, in words
     */
    Masters in(World world, Cluster cluster, Consumer<String> violations);
  }

  /** Before any node boots. */
  void start();

  /** Call before they start: none will be killed, so no journal need be kept. */
  default void neverKilled() {}

  /** Null while the job goes on. */
  Result result();

  /** Whether the process is there that leads. */
  boolean up();

  /** Whether it does something about what it hears. */
  boolean answers();

  /**
   * Does something with the effects of its process, whether or not it is paused; done when this
   * returns. Not from within its core.
   */
  void inside(Consumer<Effects<JobEvent>> what);

  /** Requests that the job stop; returns false if no master receives the request. */
  default boolean stop(String reason) {
    return ask(new JobEvent.StopRequested(reason));
  }

  /** Requests that the workers reload edited code; returns false if no master receives it. */
  default boolean reload() {
    return ask(new JobEvent.ReloadRequested(0, null, Map.of(), "the drill asks for it"));
  }

  /** An operator wants something of the job; false: no master hears it now. */
  boolean ask(JobEvent request);

  // ---- agents

  /** The agent of a node has no link and wants one. */
  void connect(SimulatedNode node);

  /** They hear a moment later that this node's end of its link is gone. */
  void lost(NodeId node, String reason);

  /** A node's network passes everything again, or was silent for too long. */
  void reconnect(SimulatedNode node);

  /** A host is without power for so long, and with it the master there, if one is. */
  default void hostDown(SimulatedNode node, long forNs) {}

  // ---- faults

  /** Killed, and there again later with its journal. */
  boolean kill(int which, long forNs);

  /** As {@link #kill}; what was being written is gone. */
  boolean killWhileWriting(int which, long forNs);

  /** SIGSTOP; what comes meanwhile is handled afterwards. */
  boolean pause(int which, long forNs);

  /** Entries are durable {@code factor} times later than usual, for a while. */
  boolean slowJournal(int which, double factor, long forNs);

  /** Its host is without power, and comes back with its disk or with an empty one. */
  default boolean losePower(int which, boolean diskToo, long forNs) {
    return false;
  }

  /** Partitions a master from all other masters and all nodes. */
  default boolean cut(int which, World.Direction direction, long forNs) {
    return false;
  }

  /** Partitions a master from the next one, in both directions or only toward it. */
  default boolean cutPair(int which, boolean oneWay, long forNs) {
    return false;
  }

  /** Partitions a master from this node. */
  default boolean cutFrom(SimulatedNode node, int which, long forNs) {
    return false;
  }

  /** Its links are slow or lose packets. */
  default boolean impair(int which, LinkQuality quality, long forNs) {
    return false;
  }
}
