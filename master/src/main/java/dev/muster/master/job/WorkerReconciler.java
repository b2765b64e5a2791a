package dev.muster.master.job;

import dev.muster.master.job.end.FailureAccounting;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.Generation;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Set;

/**
 * Takes over the workers that an agent reports, and declares dead the workers that the agent lacks.
 */
final class WorkerReconciler {

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Set<WorkerId> doomed;
  private final WorkerLifecycle workers;
  private final FailureAccounting blame;

  /**
   * Creates the reconciler for the agents of one job.
   *
   * @param doomed workers that are killed when their node registers, until they are gone
   */
  WorkerReconciler(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      Set<WorkerId> doomed,
      WorkerLifecycle workers,
      FailureAccounting blame) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.doomed = doomed;
    this.workers = workers;
    this.blame = blame;
  }

  void adopt(ToMaster.Register register, Effects<JobEvent> fx) {
    for (var report : register.workers()) {
      var worker = fleet.add(report.worker(), fx.nowNs());
      worker.reached(report.pid(), report.endpoint());
      boolean ready = report.ready();
      fleet.ready(worker, ready, fx.nowNs());
      fleet.holds(worker, report.appliedStep());
      if (doomed.contains(worker.id)) { // declared dead while its node was disconnected
        fleet.condemn(worker);
      }
      if (inUnknownGroup(report) || hasOutlivedGroup(report)) {
        fleet.condemn(worker);
      }
      if (worker.pardonable()) { // the worker's step is known again
        fleet.pardon(worker);
      }
      if (!ready) { // launched by a former master, whose timer is gone
        workers.limitStart(worker.id, fx);
      }
      if (worker.condemned()) { // the kill command was lost with the former link
        orders.send(
            worker.id.node(),
            new ToAgent.Kill(worker.id, 0, "was to be killed before its node disconnected"),
            fx);
      }
    }
  }

  /** The process of a stand-in cannot join another group. */
  private boolean hasOutlivedGroup(ToMaster.WorkerReport report) {
    var generation = report.generation();
    return job.hasStandIns()
        && !generation.equals(Generation.NONE)
        && (!job.isNewest(generation) || job.ended(generation));
  }

  /**
   * A master that has lost its journal cannot revoke the group that still trains, so the step that
   * a member reports is out of date at once. The next group starts from a snapshot or checkpoint.
   */
  private boolean inUnknownGroup(ToMaster.WorkerReport report) {
    return job.group().isEmpty()
        && job.committedStep() > 0
        && !report.generation().equals(Generation.NONE);
  }

  /**
   * Removes the known workers that the agent lacks, which died while the link was down.
   *
   * @param sameProcess whether this agent is the process that started the workers
   * @param met whether the node may have been told to start spares since it wrote the registration
   */
  void forget(
      Node node,
      ToMaster.Register register,
      boolean sameProcess,
      boolean met,
      Effects<JobEvent> fx) {
    doomed.removeIf(worker -> worker.node().equals(node.id) && !has(register, worker));
    for (var worker : fleet.on(node)) {
      if (met && !worker.member()) {
        continue;
      }
      if (!has(register, worker.id)) {
        String how =
            sameProcess
                ? "ended while its node was disconnected"
                : "was lost with the former agent of its node";
        if (sameProcess) { // the agent will still report the exit
          blame.awaitCause(worker.id);
        }
        workers.lost(worker.id, "worker " + worker.id + " " + how, 0, fx);
      }
    }
  }

  private static boolean has(ToMaster.Register register, WorkerId worker) {
    return register.workers().stream().anyMatch(report -> report.worker().equals(worker));
  }
}
