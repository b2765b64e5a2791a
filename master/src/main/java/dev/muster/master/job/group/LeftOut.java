package dev.muster.master.job.group;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;

/**
 * Members of a group that has ended whose nodes did not say so in time. They may come to be the
 * last ones that hold the newest step, so they are killed only once a group has gone on from it;
 * who answers before is as good as any.
 */
public final class LeftOut {
  private final JobView job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final LostHolders lostHolders;

  /** Creates the tracker for the groups of one job. */
  public LeftOut(
      JobView job, StepProgress steps, Fleet fleet, AgentCommands orders, LostHolders lostHolders) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.lostHolders = lostHolders;
  }

  /**
   * The group goes on without them.
   *
   * @param acknowledged nodes that have said that it is over
   */
  void add(RollCall acknowledged) {
    for (var worker :
        fleet.workers(w -> w.member() && w.eligible() && !acknowledged.has(w.id.node()))) {
      steps.lost(worker, job.phase());
      fleet.leaveOut(worker);
    }
  }

  /** Another group trains: they are late for good. */
  void kill(Effects<?> fx) {
    for (var worker : fleet.pardonable()) {
      fleet.condemn(worker);
      orders.send(
          worker.id.node(),
          new ToAgent.Kill(worker.id, 0, "its node did not acknowledge the revoke"),
          fx);
    }
  }

  /**
   * A node tells late what the members of a group that has ended hold; they are in no later one.
   *
   * @return whether some of them can join a group again
   */
  boolean answered(ToMaster.Revoked revoked) {
    boolean pardoned = pardoned(revoked);
    boolean newest = job.isNewest(revoked.generation());
    for (var survivor : revoked.survivors()) {
      fleet
          .worker(survivor.worker())
          .filter(w -> newest || !w.member())
          .filter(w -> w.appliedStep() < survivor.appliedStep())
          .ifPresent(w -> fleet.holds(w, survivor.appliedStep()));
    }
    return pardoned;
  }

  private boolean pardoned(ToMaster.Revoked revoked) {
    var late =
        revoked.survivors().stream()
            .flatMap(survivor -> fleet.worker(survivor.worker()).stream())
            .filter(Worker::pardonable)
            .toList();
    late.forEach(worker -> {
      fleet.pardon(worker);
      lostHolders.ended(worker.id);
    });
    return !late.isEmpty();
  }
}
