package dev.muster.master.job.saving;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Halts the members of a training group after the same step, so that the group's end interrupts no
 * step: a rank that is ended in mid-step may hold another step than its peers, and shards of
 * different steps do not form a state.
 *
 * <p>Each member reports the newest step that it has begun, and begins no other. No member can
 * commit a step that one of them has not begun. So they halt once each has applied the least of
 * these steps.
 */
final class StepBoundaryHalt {
  private static final String LIMIT = "halt";

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final transient Consumer<Effects<JobEvent>> stands;
  private final SortedMap<NodeId, ToMaster.Halted> told = new TreeMap<>();
  private boolean awaited;

  /**
   * Creates the halt for the groups of one job.
   *
   * @param stands told once: members stand, or are not waited for any longer
   */
  StepBoundaryHalt(
      JobView job, Fleet fleet, AgentCommands orders, Consumer<Effects<JobEvent>> stands) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.stands = stands;
  }

  /**
   * Asks all members to halt.
   *
   * @param limitNs a step that takes longer is given up: no member has committed it
   */
  void begin(long limitNs, Effects<JobEvent> fx) {
    awaited = true;
    told.clear();
    fx.timer(LIMIT, limitNs, new JobEvent.HaltOverdue());
    job.group().nodes().forEach(node -> ask(node, fx));
  }

  /** Whether members end the step that they are at, and begin no other. */
  boolean awaited() {
    return awaited;
  }

  private void ask(NodeId node, Effects<JobEvent> fx) {
    if (fleet.node(node).usable()) {
      orders.send(node, new ToAgent.Halt(job.group().generation()), fx);
    }
  }

  /** What it was told, or has told, may have been lost with its link. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (awaited && job.group().spans(node)) {
      ask(node, fx);
    }
  }

  void halted(ToMaster.Halted message, Effects<JobEvent> fx) {
    if (!awaited || !message.generation().equals(job.group().generation())) {
      return;
    }
    told.put(message.node(), message);
    if (told.keySet().containsAll(job.group().nodes()) && stand()) {
      end(fx);
    }
  }

  private boolean stand() {
    long begun = told.values().stream().mapToLong(ToMaster.Halted::begunStep).min().orElse(0);
    long applied = told.values().stream().mapToLong(ToMaster.Halted::appliedStep).min().orElse(0);
    return applied >= begun;
  }

  /** Ends the wait: the group has ended, or its halt is no longer needed. */
  void end(Effects<JobEvent> fx) {
    if (awaited) {
      forget(fx);
      stands.accept(fx);
    }
  }

  /** Without a word: the end of the job is decided elsewhere. */
  void forget(Effects<JobEvent> fx) {
    awaited = false;
    fx.cancel(LIMIT);
  }
}
