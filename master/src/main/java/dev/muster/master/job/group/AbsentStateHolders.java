package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToMaster;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Tracks absent nodes that may hold a later step than every present node. A group without them
 * would roll back committed steps.
 */
public final class AbsentStateHolders {
  private final Fleet fleet;
  private final LostHolders lost;
  private final Heartbeats heartbeats;
  private final StepProgress steps;
  private final CheckpointLedger ledger;
  private final Set<WorkerId> doomed;

  /**
   * Creates the tracker for one job.
   *
   * @param lost workers of nodes that were declared dead
   * @param doomed receives the workers whose steps are rolled back
   */
  public AbsentStateHolders(
      Fleet fleet,
      LostHolders lost,
      Heartbeats heartbeats,
      StepProgress steps,
      CheckpointLedger ledger,
      Set<WorkerId> doomed) {
    this.fleet = fleet;
    this.lost = lost;
    this.heartbeats = heartbeats;
    this.steps = steps;
    this.ledger = ledger;
    this.doomed = doomed;
  }

  /** Whether such a node may return in a moment, because it is not declared dead yet. */
  boolean anySuspect() {
    return fleet.count().suspects() > 0
        && fleet.newestOfSuspects() > Math.max(0, fleet.newestStep());
  }

  /**
   * Returns a node that was declared dead, but whose workers may still hold a later step: it may
   * come back until its lease ends.
   */
  Optional<NodeId> awaited(long nowNs) {
    return lost.beyond(Math.max(0, fleet.newestStep()), leased(nowNs));
  }

  private Predicate<NodeId> leased(long nowNs) {
    return node -> heartbeats.leaseLeftNs(node, nowNs) > 0;
  }

  /**
   * Returns how many steps are redone if the next group forms without the awaited nodes. A step
   * that is only in doubt does not count, because the next group runs that step in any case.
   *
   * @return empty if the number is unknown, or if one of the nodes is alive and will answer
   */
  OptionalLong stepsAtStake(long nowNs) {
    var alive = leased(nowNs).and(node -> !fleet.node(node).lost());
    long held = lost.newest(leased(nowNs));
    boolean isInDoubt = held == LostHolders.ANY_STEP;
    if (isInDoubt && !steps.isEndKnown()
        || lost.beyond(Math.max(0, fleet.newestStep()), alive).isPresent()) {
      return OptionalLong.empty();
    }
    return OptionalLong.of(Math.max(0, (isInDoubt ? steps.committed() : held) - presentStep()));
  }

  /** Returns how long these steps take without pauses; empty: no node has reported a step time. */
  OptionalLong usualNs(long count) {
    return steps.usualStepNs().stream().map(ns -> count * ns).findFirst();
  }

  private long presentStep() {
    return Math.max(fleet.newestStep(), ledger.savedUpTo(Long.MAX_VALUE).orElse(0));
  }

  /**
   * The next group forms without the awaited nodes. It computes their steps again, possibly with
   * other results, so their workers must never again serve as a source of the state.
   */
  void giveUp(Effects<JobEvent> fx) {
    for (var node = awaited(fx.nowNs()); node.isPresent(); node = awaited(fx.nowNs())) {
      doomed.addAll(lost.removeAll(node.get()));
      long step = presentStep();
      fx.note(
          new Observation(
              "node.skipped",
              "node %s is not waited for, since to redo its steps after step %d takes less time"
                  .formatted(node.get(), step),
              Map.of("node", node.get().name(), "step", step)));
    }
  }

  /**
   * Records that a node's workers have left every group up to the revoked generation.
   *
   * @return false if this was already known
   */
  boolean answered(ToMaster.Revoked revoked) {
    return lost.answered(revoked.node(), revoked.generation());
  }

  long leaseLeftNs(NodeId node, long nowNs) {
    return heartbeats.leaseLeftNs(node, nowNs);
  }

  /** Forgets the steps of each node that was declared dead and whose lease has expired. */
  void forgetFenced(long nowNs) {
    lost.forget(node -> heartbeats.leaseLeftNs(node, nowNs) == 0);
  }
}
