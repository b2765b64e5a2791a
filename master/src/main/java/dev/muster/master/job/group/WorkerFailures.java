package dev.muster.master.job.group;

import dev.muster.master.budget.ErrorPlace;
import dev.muster.master.budget.Failure;
import dev.muster.master.budget.FailureKind;
import dev.muster.master.budget.Kill;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.GroupEndCause;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.StepProgress;
import dev.muster.master.job.state.WorkerNote;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Optional;
import java.util.Set;

/** Classifies the failure of a worker that has exited, is lost or hangs. */
public final class WorkerFailures {
  /**
   * A worker that can do no more for the job.
   *
   * @param text which worker failed and how, for the user
   * @param detectNs the time since the failure
   */
  record Casualty(Failure failure, String text, long detectNs) {
    /** Why the worker's group ends, if the worker was a member. */
    GroupEndCause cause() {
      return new GroupEndCause(text, failure.worker(), detectNs, false);
    }
  }

  private final JobView job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final LostHolders lostHolders;
  private final Set<WorkerId> doomed;

  /**
   * Creates the classifier for the managed workers of one job.
   *
   * @param doomed receives the workers with a hang verdict
   */
  public WorkerFailures(
      JobView job,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      LostHolders lostHolders,
      Set<WorkerId> doomed) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.lostHolders = lostHolders;
    this.doomed = doomed;
  }

  /** The exit of a script that ends with its group reports the script's last step. */
  void retired(ToMaster.WorkerExited exited) {
    if (job.hasStandIns() && job.isNewest(exited.generation())) {
      steps.witnessed(exited.appliedStep());
    }
  }

  /** The process of a stand-in has exited with 0. */
  void finished(ToMaster.WorkerFinished report, Effects<JobEvent> fx) {
    steps.reached(report.step());
    fleet
        .worker(report.worker())
        .ifPresent(worker ->
            fx.note(
                WorkerNote.of(
                    "worker.finished",
                    describe(worker) + " ended with exit code 0",
                    job.group(),
                    worker,
                    report.step())));
  }

  /** Returns the casualty of an exit; empty if the worker was to be killed. */
  Optional<Casualty> exited(ToMaster.WorkerExited exited, Worker worker, Effects<JobEvent> fx) {
    if (job.group().contains(worker.id) && job.isNewest(exited.generation())) {
      steps.stoppedAt(exited.appliedStep()); // newer than the last heartbeat
    }
    String text = "%s %s".formatted(describe(worker), how(exited) + exited.remark());
    boolean hasStep = !steps.unseen() && !job.hasStandIns();
    var note =
        WorkerNote.of(
            "worker.exited",
            hasStep ? text + " after step " + Math.max(exited.appliedStep(), 0) : text,
            job.group(),
            worker,
            steps.unseen() ? -1 : exited.appliedStep());
    fx.note(WorkerNote.withPlace(note, ErrorPlace.in(exited.error())));
    if (worker.condemned()) {
      lostHolders.ended(worker.id);
      return Optional.empty();
    }
    var kind = FailureKind.of(job.spec().worker(), exited.exit(), exited.error());
    var failure = failure(worker, kind, exited.exit(), exited.error());
    var kill = Kill.of(exited, worker.launchedNs(), worker.ready(), fx.nowNs());
    return Optional.of(
        new Casualty(kill.map(failure::by).orElse(failure), text, exited.detectNs()));
  }

  private String how(ToMaster.WorkerExited exited) {
    String line = Failure.headline(exited.error());
    if (line.isEmpty()) {
      return "ended with " + exited.exit();
    }
    return job.hasStandIns()
        ? "ended with %s: %s".formatted(exited.exit(), line)
        : "failed with " + line;
  }

  /** Returns the casualty for a worker whose exit was not seen. */
  Casualty lost(Worker worker, String text, long detectNs) {
    return new Casualty(
        failure(worker, FailureKind.INFRASTRUCTURE, Exit.signal(9), ""), text, detectNs);
  }

  /**
   * Has a hung worker killed and returns the casualty; empty if the worker is already gone or
   * condemned, or the verdict is from an older group.
   */
  Optional<Casualty> hung(ToMaster.WorkerHung verdict, Effects<JobEvent> fx) {
    var worker = fleet.worker(verdict.worker()).filter(w -> !w.condemned());
    if (worker.isEmpty() || verdict.generation().isBefore(job.group().generation())) {
      fx.note(
          "verdict.refused",
          "refused: hang verdict of an older group: worker=%s generation=%s current=%s"
              .formatted(verdict.worker(), verdict.generation(), job.group().generation()));
      return Optional.empty();
    }
    String text =
        "%s hangs in step %d: no progress for %.1f s: %s; killed"
            .formatted(
                describe(worker.get()),
                verdict.appliedStep() + 1,
                verdict.stalledNs() / 1e9,
                verdict.evidence());
    fx.note(WorkerNote.of("worker.hung", text, job.group(), worker.get(), verdict.appliedStep()));
    fleet.condemn(worker.get());
    doomed.add(verdict.worker());
    orders.send(verdict.worker().node(), new ToAgent.Kill(verdict.worker(), 0, "hangs"), fx);
    return Optional.of(new Casualty(hang(worker.get()), text, verdict.stalledNs()));
  }

  /** Returns the failure of a worker that keeps the other ranks waiting. */
  Failure hang(Worker worker) {
    return failure(worker, FailureKind.HANG, Exit.signal(9), "");
  }

  private Failure failure(Worker worker, FailureKind kind, Exit exit, String error) {
    int rank = job.group().rankOf(worker.id).orElse(-1);
    var generation = rank < 0 ? Generation.NONE : job.group().generation();
    long step = steps.unseen() ? -1 : job.committedStep();
    return new Failure(worker.id, rank, generation, step, kind, exit, error);
  }

  private String describe(Worker worker) {
    String process =
        "worker "
            + worker.id
            + (worker.pid() > 0 && !job.hasStandIns() ? ", pid " + worker.pid() : "");
    return job.group()
        .rankOf(worker.id)
        .map(r -> "rank " + r + " (" + process + ")")
        .orElse(process);
  }
}
