package dev.muster.simulator.cluster;

import dev.muster.master.health.LastHeard;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.simulator.World;
import dev.muster.worker.agent.AgentEvent;

/**
 * What the world of hosts and groups asks of the way in which calm time passes: may what a node
 * does by itself be skipped, and what happened meanwhile? The world says when a node may be calm,
 * and before anything happens to it; what is skipped in between, and how it is made up for, is the
 * way's own matter. Whichever is used, master and agents decide the same at the same nanosecond.
 */
public interface TimeSkipping {
  /** Makes the one of a world. */
  @FunctionalInterface
  interface Way {
    /** The cluster has no nodes yet: each asks for its {@link OfNode} as it is made. */
    TimeSkipping in(World world, Cluster cluster);
  }

  /** The core of a master as its process is to run it. */
  Core<JobEvent> master(Core<JobEvent> core);

  /** When the master has heard of its nodes. */
  LastHeard lastHeard();

  /** Asked once for each node, in the order of their numbers. */
  OfNode of(SimulatedNode node);

  /** Something happens that the master may find when it looks at the health of its nodes. */
  void disturbed();

  /**
   * All members of a group pass this now. Those that are modelled one by one have told their
   * agents; the way tells it of those that it let enter as one ({@link Groups#follow}).
   */
  void passed(SimulatedGroup group, Milestone milestone);

  /** The time of one node. */
  interface OfNode {
    /** The core of an agent as its process is to run it: a new life of the node begins. */
    Core<AgentEvent> agent(Core<AgentEvent> core);

    /** Whether it is calm: its lease is renewed without a word, its beats need not be played. */
    boolean isCalm();

    /** The agent is told of its lease: the master knows it and answers, so it may be calm. */
    void leased();

    /** Call before anything happens to the node; it is not calm from then on. */
    void disturb();

    /** Agent and workers know all that happened meanwhile, from now on. */
    void settle();

    /** Call before a worker dies: the next beat will not tell of it, those before have. */
    void tellOfWorkers();

    /** Call before a member ends: its agent needs its steps, which cannot be looked up later. */
    void learnSteps();

    /** A look at its members may find one that hangs, until {@code untilNs} at least. */
    void watch(long untilNs);

    /** Like {@link #watch}, for as long as the node has members in this group. */
    void watchIn(SimulatedGroup group);

    /** Its group makes steps of this duration from now on. */
    void paced(long stepNs);
  }
}
