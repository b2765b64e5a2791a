package dev.muster.master.job;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.end.JobShutdown;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StepProgress;
import dev.muster.master.job.state.TrainingFigures;
import dev.muster.master.job.state.WorkerNote;
import dev.muster.protocol.Exit;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Set;

/** Tracks single workers: their readiness, their exits, and starts that are overdue. */
final class WorkerLifecycle {
  private final JobState state;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Set<WorkerId> doomed;
  private final TrainingFigures figures;
  private final TrainingGroup groupLife;
  private final JobEndDecision ending;
  private final JobShutdown closing;

  /**
   * Creates the tracker for the workers of one job.
   *
   * @param state notified whether the workers' state is sharded
   * @param doomed workers that are killed when their node registers, until they are gone
   */
  WorkerLifecycle(
      JobState state,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      Set<WorkerId> doomed,
      TrainingFigures figures,
      TrainingGroup groupLife,
      JobEndDecision ending,
      JobShutdown closing) {
    this.state = state;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.doomed = doomed;
    this.figures = figures;
    this.groupLife = groupLife;
    this.ending = ending;
    this.closing = closing;
  }

  void ready(ToMaster.WorkerReady ready, Effects<JobEvent> fx) {
    var worker = fleet.add(ready.worker(), fx.nowNs());
    final boolean hasStarted = state.hasStandIns() && worker.ready() && ready.pid() > 0;
    fleet.ready(worker, true, fx.nowNs());
    worker.reached(ready.pid(), ready.endpoint());
    worker.loading(ready.unit().isEmpty() && state.spec().worker().ownGroups(), fx.nowNs());
    if (!ready.unit().isEmpty()) { // empty: a script has not reached its training yet
      figures.counts(ready.unit());
      state.sharded(ready.sharded());
      if (state.group().contains(worker.id)) {
        state.savesNoFiles();
      }
    }
    fx.cancel("start/" + ready.worker());
    if (!hasStarted) { // a stand-in that has started only adds its pid
      groupLife.workerReady(worker.id, fx);
    }
  }

  void exited(ToMaster.WorkerExited exited, Effects<JobEvent> fx) {
    var worker = fleet.remove(exited.worker());
    doomed.remove(exited.worker());
    fx.cancel("start/" + exited.worker());
    if (exited.detectNs() > 0) {
      closing.faultFired(exited.worker());
    }
    if (state.ending()) {
      boolean endsItself = state.hasStandIns() || state.files().used();
      if (endsItself && state.group().contains(exited.worker())) {
        steps.reached(exited.appliedStep()); // it may have made a step since its last heartbeat
      }
      worker.ifPresentOrElse(
          w -> closing.exited(w, exited.exit(), exited.error(), fx), () -> closing.workerGone(fx));
    } else if (worker.isEmpty() && !ending.explained(exited, fx)) {
      fx.note(
          "message.refused",
          "worker %s was already declared dead; its exit (%s) is ignored"
              .formatted(exited.worker(), exited.exit()));
    } else if (worker.isPresent() && !worker.get().finished()) {
      groupLife.exits().exited(exited, worker.get(), fx);
    }
  }

  void hung(ToMaster.WorkerHung report, Effects<JobEvent> fx) {
    if (!state.ending()) { // a hang is no failure while the job ends
      groupLife.exits().hung(report, fx);
    }
  }

  /**
   * Handles a worker that is gone without a reported exit status.
   *
   * @param detectNs the time since the worker's node was last seen
   */
  void lost(WorkerId worker, String text, long detectNs, Effects<JobEvent> fx) {
    var gone = fleet.remove(worker);
    if (state.ending()) { // a failure only if the worker still had work to do
      gone.ifPresent(w -> closing.exited(w, Exit.signal(9), "", fx));
    } else {
      gone.ifPresent(w -> groupLife.exits().lost(w, text, detectNs, fx));
    }
  }

  /** Starts the timer that limits how long a starting worker may go without progress. */
  void limitStart(WorkerId worker, Effects<JobEvent> fx) {
    fx.timer("start/" + worker, state.spec().startTimeoutNs(), new JobEvent.StartOverdue(worker));
  }

  /** These starting workers make progress, so their timers restart. */
  void starting(List<WorkerId> workers, Effects<JobEvent> fx) {
    for (var id : workers) {
      if (fleet.worker(id).filter(w -> !w.ready()).isPresent()) {
        limitStart(id, fx);
        if (state.phase() == Phase.GATHERING
            && fleet.count().survivors() < state.spec().minWorkers()) {
          state.gathersSince(fx.nowNs()); // the job cannot continue without new workers
        }
        groupLife.reloads().workersStart(fx);
      }
    }
  }

  void startOverdue(WorkerId id, Effects<JobEvent> fx) {
    var late = fleet.worker(id).filter(w -> !w.ready());
    if (late.isPresent()) {
      fleet.condemn(late.get());
      String text =
          "worker %s is not ready after %.0f s without progress; killed, another one is started"
              .formatted(id, state.spec().startTimeoutNs() / 1e9);
      fx.note(WorkerNote.of("worker.late", text, state.group(), late.get(), -1));
      orders.send(id.node(), new ToAgent.Kill(id, 0, "not ready in time"), fx);
      groupLife.gather(fx);
    }
  }
}
