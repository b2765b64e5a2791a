package dev.muster.simulator.calm;

import dev.muster.master.health.LastHeard;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.simulator.cluster.SimulatedGroup;
import dev.muster.simulator.cluster.SimulatedNode;
import dev.muster.simulator.cluster.TimeSkipping;
import dev.muster.worker.agent.AgentEvent;

/**
 * Skips nothing: every beat, lease, look and answer is an event of the world. What any other way is
 * compared with.
 */
public final class EventByEventTime implements TimeSkipping {
  /** No node is ever treated as calm, so there are no skipped events to make up for. */
  private static final OfNode PLAYED =
      new OfNode() {
        @Override
        public Core<AgentEvent> agent(Core<AgentEvent> core) {
          return core;
        }

        @Override
        public boolean isCalm() {
          return false;
        }

        @Override
        public void leased() {}

        @Override
        public void disturb() {}

        @Override
        public void settle() {}

        @Override
        public void tellOfWorkers() {}

        @Override
        public void learnSteps() {}

        @Override
        public void watch(long untilNs) {}

        @Override
        public void watchIn(SimulatedGroup group) {}

        @Override
        public void paced(long stepNs) {}
      };

  @Override
  public Core<JobEvent> master(Core<JobEvent> core) {
    return core;
  }

  @Override
  public LastHeard lastHeard() {
    return LastHeard.RECORDED;
  }

  @Override
  public OfNode of(SimulatedNode node) {
    return PLAYED;
  }

  @Override
  public void disturbed() {}

  @Override
  public void passed(SimulatedGroup group, Milestone milestone) {}
}
