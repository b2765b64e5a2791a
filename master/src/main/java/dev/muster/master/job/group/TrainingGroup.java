package dev.muster.master.job.group;

import dev.muster.master.job.data.Datasets;
import dev.muster.master.job.data.Lending;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.group.WorkerFailures.Casualty;
import dev.muster.master.job.resume.LoadReport;
import dev.muster.master.job.saving.Checkpointing;
import dev.muster.master.job.state.GroupEndCause;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.rendezvous.Rendezvous;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A group of managed workers, which keep their processes: gather, form, train, revoke, gather again
 * (ULFM: revoke, agree, shrink). The agreement itself is made in the data plane; here the nodes
 * only report which step it ended with.
 *
 * <p>Each stage is a class: {@link QuorumWait}, {@link GroupFormation}, {@link GroupStartup},
 * {@link GroupCheckpoints} while it trains, {@link GroupRevocation}. This one leads from one to the
 * next.
 */
public final class TrainingGroup implements GroupLife {
  /** Timer of what a group waits for while it joins or ends, one thing at a time. */
  static final String OVERDUE = "overdue";

  private final JobState state;
  private final JobEndDecision ending;
  private final ConnectivityChecks reach;
  private final HealthCheckScheduler fitness;
  private final QuorumWait gathering;
  private final LayoutHandover handover;
  private final CordonedNodes rest;
  private final DrainHandover drain;
  private final SnapshotHalt halt;
  private final Reloads reloads;
  private final GroupStartup joining;
  private final GroupRevocation revoking;
  private final WorkerFailures casualties;
  private final BadStepHandler divergence;
  private final AnomalyHandler anomalies;
  private final GroupCheckpoints checkpoints;
  private final Lending lending;
  private final Datasets datasets;

  /** Creates the lifecycle of one job, which goes from one group to the next. */
  public TrainingGroup(
      JobState state,
      JobEndDecision ending,
      ConnectivityChecks reach,
      HealthCheckScheduler fitness,
      QuorumWait gathering,
      LayoutHandover handover,
      CordonedNodes rest,
      DrainHandover drain,
      SnapshotHalt halt,
      Reloads reloads,
      GroupStartup joining,
      GroupRevocation revoking,
      WorkerFailures casualties,
      BadStepHandler divergence,
      AnomalyHandler anomalies,
      GroupCheckpoints checkpoints,
      Lending lending,
      Datasets datasets) {
    this.state = state;
    this.ending = ending;
    this.reach = reach;
    this.fitness = fitness;
    this.gathering = gathering;
    this.handover = handover;
    this.rest = rest;
    this.drain = drain;
    this.halt = halt;
    this.reloads = reloads;
    this.joining = joining;
    this.revoking = revoking;
    this.casualties = casualties;
    this.divergence = divergence;
    this.anomalies = anomalies;
    this.checkpoints = checkpoints;
    this.lending = lending;
    this.datasets = datasets;
  }

  @Override
  public void masterReplaced(boolean groupStays, Effects<JobEvent> fx) {
    gathering.masterReplaced();
    handover.masterReplaced();
    drain.masterReplaced(fx.nowNs());
    halt.masterReplaced(fx.nowNs());
    reach.masterReplaced(fx.nowNs());
    fitness.masterReplaced(fx.nowNs());
    if (groupStays && state.grouped() && !ending.finishing()) {
      resumed("continues unchanged, waiting for its nodes to report", fx);
      goOn(fx);
      return;
    }
    checkpoints.masterReplaced();
    if (ending.finishing()) {
      ending.limitLastCheckpoint(fx);
      resumed("has completed its last step, waiting for rank 0", fx);
    } else if (!state.group().isEmpty()) {
      resumed("is replaced by a new one, waiting for its nodes", fx);
      joining.masterReplaced();
      end("master restarted", fx);
    }
  }

  @Override
  public void adopt(AdoptedGroup adopted, Effects<JobEvent> fx) {
    gathering.end(fx);
    joining.adopt(adopted, fx);
    anomalies.formed();
  }

  private void resumed(String what, Effects<JobEvent> fx) {
    fx.note(
        "master.resumed",
        "master resumed: incarnation=%d; generation %s %s"
            .formatted(state.incarnation(), state.group().generation(), what));
  }

  /**
   * Its members have not heard that a master was gone. To this one it is as if all links had ended:
   * nodes come back and tell what has happened, or are given up.
   */
  private void goOn(Effects<JobEvent> fx) {
    if (state.phase() == Phase.TRAINING) {
      checkpoints.goOn(fx);
    } else {
      joining.limit(fx);
    }
  }

  // ---- gather

  @Override
  public void gather(Effects<JobEvent> fx) {
    if (ending.finishing() || !rest.look(fx)) {
      return;
    }
    // A script shows only in its first group whether its state is sharded.
    if (state.phase() == Phase.JOINING
        && refusesStorage(state.group().members().stream().map(Member::worker), fx)) {
      return;
    }
    fitness.look(fx);
    boolean others = reach.look(fx);
    var obstacle = reach.obstacle();
    if (obstacle.isPresent()) {
      end(obstacle.get(), fx);
      return;
    }
    if (others && state.phase() == Phase.TRAINING) {
      joining.says(fx);
    }
    if (drain.endsGroup(fitness.underWay(), fx)) {
      endForDrain(fx);
      return;
    }
    if (halt.halts()) {
      regroup(halt.cause(), fx);
      return;
    }
    if (reloads.endsGroup(drain.pending(), fx)) {
      regroup(Reloads.CAUSE, fx);
      return;
    }
    if (reloads.halts()) {
      return;
    }
    gathering.launch(fx);
    if (!drain.pending()) {
      considerGrowth(fx);
    }
    if (state.phase() == Phase.TRAINING && !fitness.underWay() && !drain.pending()) {
      gathering.faster(fx).ifPresent(reason -> end(reason, fx));
      if (state.phase() == Phase.TRAINING && gathering.rejoinsTensorGroups()) {
        regroup("a tensor-parallel group that spans nodes moves into one node", fx);
      }
    }
    if (state.phase() == Phase.GATHERING && drain.allowsGroup(fx) && reloads.allowsGroup(fx)) {
      gathering
          .decide(fx)
          .ifPresentOrElse(decision -> decided(decision, fx), () -> fitness.waits(fx));
    }
  }

  @Override
  public void gatherSoon(Effects<JobEvent> fx) {
    if (!gathering.postpones(fx)) {
      gather(fx);
    }
  }

  private void decided(Rendezvous.Decision decision, Effects<JobEvent> fx) {
    switch (decision) {
      case Rendezvous.Decision.Form(var workers, var reason) -> {
        if (!refusesStorage(workers.stream(), fx)
            && fitness.passed(fx)
            && handover.done(workers.size(), fx)
            && anomalies.allowsGroup(workers, fx)) {
          form(workers, reason, fx);
        }
      }
      case Rendezvous.Decision.Wait _ -> throw new IllegalStateException("waits by itself");
      case Rendezvous.Decision.GiveUp(var reason) ->
          ending.giveUp(
              "no group: generation=" + state.highest() + " " + reason + fitness.remark(), fx);
    }
  }

  private boolean refusesStorage(Stream<WorkerId> workers, Effects<JobEvent> fx) {
    var obstacle = gathering.storageObstacle(workers);
    obstacle.ifPresent(why -> ending.misconfigured(why, fx));
    return obstacle.isPresent();
  }

  private void considerGrowth(Effects<JobEvent> fx) {
    if (!fitness.underWay() && gathering.couldGrow(fx)) {
      gathering
          .newcomer(fx)
          .ifPresent(worker -> {
            String cause = "worker " + worker + " joins: the group grows";
            stop(fx);
            revoking.grow(cause, fx);
            gathering.launch(fx);
            considerRevoked(fx);
          });
    } else if (state.phase() == Phase.TRAINING
        && GroupBuggify.taken(Buggify.REGROUP_NEEDLESS, state.group(), fx)) {
      end("for no reason", fx);
    }
  }

  @Override
  public Optional<String> rest(JobEvent.RestRequested request, Effects<JobEvent> fx) {
    return request.rest()
        ? rest.begin(request.node(), request.reason(), fx)
        : rest.end(request.node(), request.reason(), fx);
  }

  @Override
  public Reloads reloads() {
    return reloads;
  }

  @Override
  public void workerReady(WorkerId worker, Effects<JobEvent> fx) {
    gathering.ready(worker);
    if (gathering.manyStarting()) {
      gatherSoon(fx);
    } else {
      gather(fx);
    }
  }

  @Override
  public void peersTried(ToMaster.PeersTried told, Effects<JobEvent> fx) {
    reach.told(told);
    gather(fx);
  }

  @Override
  public void nodeTried(ToMaster.NodeTried told, Effects<JobEvent> fx) {
    if (fitness.told(told, fx.nowNs())) {
      gather(fx);
    }
  }

  @Override
  public void checkpointsListed(ToMaster.CheckpointsListed listed, Effects<JobEvent> fx) {
    gathering.listed(listed, fx);
    gather(fx);
  }

  // ---- join

  private void form(List<WorkerId> workers, String reason, Effects<JobEvent> fx) {
    gathering.end(fx);
    joining.form(workers, reason, fx);
    anomalies.formed();
    lending.formed();
    datasets.formed();
    joining.refusal().ifPresent(refusal -> LoadReport.endsJob(refusal, ending, fx));
  }

  @Override
  public Optional<String> verdictOn(Node node) {
    return fitness.verdictOn(node);
  }

  @Override
  public void durable(Generation generation, Effects<JobEvent> fx) {
    if (state.phase() == Phase.ORDERED && state.isNewest(generation)) {
      joining.begin(fx);
    }
  }

  @Override
  public void fetching(ToMaster.Fetching fetching, Effects<JobEvent> fx) {
    if (joins(fetching.generation())) {
      joining.limit(fx);
    } else {
      handover.savesGoOn(fetching.generation(), fx);
    }
  }

  @Override
  public void progressing(ToMaster.Progressing told, Effects<JobEvent> fx) {
    if (joins(told.generation())) {
      joining.limit(fx);
    } else if (state.phase() == Phase.REVOKING && state.isNewest(told.generation())) {
      revoking.stillLeaving(told.node(), fx);
    }
  }

  private boolean joins(Generation generation) {
    return state.phase() == Phase.JOINING && state.isNewest(generation);
  }

  @Override
  public void reached(ToMaster.Reached event, Effects<JobEvent> fx) {
    if (joins(event.generation())) {
      anomalies.reached(event);
    } else if (state.phase() == Phase.TRAINING && state.isNewest(event.generation())) {
      joining.reachedLater(event, fx);
      if (event.milestone() == ToMaster.Milestone.STEPPED && event.step() > 0) {
        reloads.trains(fx);
      }
    }
    if (joins(event.generation()) && joining.reached(event, fx)) {
      fx.cancel(OVERDUE);
      revoking.settle(fx);
      joining.end(fx);
      if (!state.haltsAtSnapshot() || event.step() > 0) { // else the script has only begun
        reloads.trains(fx);
      }
      gathering.trains(fx);
      checkpoints.start(fx);
      gather(fx);
    }
  }

  /**
   * Handles a failed restore, which is charged to no worker: the next group resumes from another
   * source, if any can help.
   */
  @Override
  public void restoreFailed(ToMaster.RestoreFailed failed, Effects<JobEvent> fx) {
    if (state.grouped() && state.isNewest(failed.generation())) {
      long step = state.startStep();
      String text =
          RestoreProblem.INCOMPLETE
              .causeIn(failed.problem())
              .map(cause -> "training cannot resume from step " + step + ", because " + cause)
              .orElse(
                  LoadReport.isOfScript(failed.problem())
                      ? LoadReport.text(failed.problem())
                      : "node %s cannot read the state of step %d: %s"
                          .formatted(failed.node(), step, failed.problem()));
      if (!LoadReport.isRefusal(failed.problem())) {
        fx.note("restore.failed", text);
      }
      if (reloads.fails(text, "", fx)) {
        gather(fx);
        return;
      }
      var refusal = joining.unreadable(failed.unread(), failed.problem());
      if (!LoadReport.endsJob(refusal.orElse(""), ending, fx)) {
        end(text, fx);
      }
    }
  }

  /** Charged to the first rank that is behind, so that a group which never starts ends the job. */
  private void notStarted(Generation generation, Effects<JobEvent> fx) {
    String text =
        "generation " + generation + " did not start training in time: " + joining.missing();
    var behind = joining.behind();
    fx.note("generation.late", text);
    if (reloads.fails(text, "", fx)) {
      gather(fx);
      return;
    }
    behind.ifPresent(worker -> ending.charge(casualties.hang(worker), text, fx));
    if (!state.ending()) {
      end(text, fx);
    }
  }

  // ---- train

  @Override
  public Checkpointing checkpoints() {
    return checkpoints;
  }

  @Override
  public void savesFiles(ToMaster.SavesFiles report, Effects<JobEvent> fx) {
    boolean wentBack = state.grouped() && joining.continuesAfter(report.step());
    if (state.phase() == Phase.TRAINING) {
      checkpoints.savesFiles(wentBack, fx);
    }
  }

  @Override
  public void asked(ToMaster.DatasetRequest ask, Effects<JobEvent> fx) {
    if (lentByFormer() && ask.verb() != ToMaster.DatasetVerb.LEAVE) {
      askAnew(fx);
    } else {
      datasets.asked(ask, fx);
    }
  }

  @Override
  public void take(ToMaster.TakeRange take, Effects<JobEvent> fx) {
    if (lentByFormer() && state.isNewest(take.generation())) {
      askAnew(fx);
    } else {
      lending.take(take, fx);
    }
  }

  /** Whether only a former master knows who of the group has which ranges: none is journaled. */
  private boolean lentByFormer() {
    return state.grouped() && state.nodesReturn();
  }

  /**
   * Schedules the end of a group whose data leases only a former master knew. The rank gets no
   * answer, and asks again. Requests are not journaled, but the event that ends the group is.
   */
  private void askAnew(Effects<JobEvent> fx) {
    fx.timer("ranges", 0, new JobEvent.RangesUnknown(state.group().generation()));
  }

  @Override
  public void rangesUnknown(Generation generation, Effects<JobEvent> fx) {
    if (lentByFormer() && state.isNewest(generation)) {
      end("the leases of data ranges were lost with the previous master", fx);
    }
  }

  @Override
  public void lossNotFinite(ToMaster.LossNotFinite told, Effects<JobEvent> fx) {
    divergence.told(told, fx).ifPresent(reason -> end(reason, fx));
  }

  @Override
  public void anomaly(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    if (found.kind().equals(Anomaly.COLLECTIVE_MISMATCH)
        && state.isNewest(found.generation())
        && reloads.fails(found.text(), "", fx)) {
      gather(fx);
      return;
    }
    var cause =
        BadStepHandler.handles(found.kind())
            ? divergence.found(found, fx)
            : anomalies.found(found, fx);
    cause.ifPresent(reason -> endUnlessEnded(reason, fx));
  }

  /** A group that has ended may have lost a worker to the remedy, which is then replaced. */
  private void endUnlessEnded(String cause, Effects<JobEvent> fx) {
    if (state.grouped() || state.phase() == Phase.ORDERED) {
      end(cause, fx);
    } else if (!state.ending()) {
      gather(fx);
    }
  }

  @Override
  public void exited(ToMaster.WorkerExited exited, Worker worker, Effects<JobEvent> fx) {
    if (reloads.explainsExit(worker.id, fx)) {
      gather(fx);
      return;
    }
    var retirement =
        Retirement.reason(exited)
            .or(() -> Optional.of(drain.cause()).filter(_ -> drain.explains(exited.exit(), worker)))
            .or(() -> Optional.of(halt.cause()).filter(_ -> halt.explains(exited.exit(), worker)))
            .filter(_ -> !worker.condemned());
    if (retirement.isPresent()) {
      retired(worker.id, retirement.get(), fx);
      return;
    }
    casualties
        .exited(exited, worker, fx)
        .ifPresentOrElse(casualty -> failed(casualty, fx), () -> gather(fx));
  }

  /** Mostly the consequence of a failure, which may be reported later. */
  private void retired(WorkerId worker, String reason, Effects<JobEvent> fx) {
    String text = "worker %s is replaced by a new process: %s".formatted(worker, reason);
    fx.note(new Observation("worker.retired", text, Map.of("worker", worker.toString())));
    gathering.replace(worker.node(), fx);
    boolean member = state.group().contains(worker);
    if (member && state.phase() == Phase.REVOKING) {
      considerRevoked(fx);
    } else if (member && drain.halts()) {
      endForDrain(fx);
    } else if (member && halt.halts()) {
      endAsWished(halt.cause(), fx);
    } else if (member && (state.grouped() || state.phase() == Phase.ORDERED)) {
      end(GroupEndCause.sign(text), fx);
    } else {
      gather(fx);
    }
  }

  @Override
  public void lost(Worker worker, String text, long detectNs, Effects<JobEvent> fx) {
    gathering.lost(worker, fx);
    if (!worker.condemned()) {
      failed(casualties.lost(worker, text, detectNs), fx);
    }
  }

  @Override
  public void hung(ToMaster.WorkerHung hung, Effects<JobEvent> fx) {
    casualties.hung(hung, fx).ifPresent(casualty -> failed(casualty, fx));
  }

  private void failed(Casualty casualty, Effects<JobEvent> fx) {
    if (reloads.failsBy(casualty.failure(), casualty.text(), fx)) {
      gather(fx);
      return;
    }
    fitness.lost(casualty.failure(), fx.nowNs());
    if (!ending.charge(casualty.failure(), casualty.text(), fx)) {
      return;
    }
    boolean lives = state.grouped() || state.phase() == Phase.ORDERED;
    if (casualty.failure().rank() >= 0 && state.phase() == Phase.REVOKING) {
      revoking.another(casualty.cause(), fx);
      gathering.launch(fx);
      considerRevoked(fx);
    } else if (casualty.failure().rank() >= 0 && lives) {
      end(casualty.cause(), fx);
    } else {
      if (casualty.failure().rank() >= 0) {
        revoking.explained(casualty.cause(), fx);
      }
      gather(fx);
    }
  }

  // ---- revoke

  private void end(String cause, Effects<JobEvent> fx) {
    end(GroupEndCause.of(cause), fx);
  }

  private void end(GroupEndCause cause, Effects<JobEvent> fx) {
    stop(fx);
    revoking.begin(cause, fx);
    gathering.launch(fx);
    considerRevoked(fx);
  }

  @Override
  public void regroup(String cause, Effects<JobEvent> fx) {
    if (!halt.begin(cause, fx)) {
      endAsWished(cause, fx);
    }
  }

  private void endAsWished(String cause, Effects<JobEvent> fx) {
    stop(fx);
    revoking.wish(cause, fx);
    gathering.launch(fx);
    considerRevoked(fx);
  }

  private void endForDrain(Effects<JobEvent> fx) {
    stop(fx);
    revoking.drain(drain.cause(), fx);
    considerRevoked(fx);
  }

  private void stop(Effects<JobEvent> fx) {
    gathering.ends(fx);
    state.enter(Phase.REVOKING);
    ending.groupEnded();
    checkpoints.stop(fx);
  }

  @Override
  public void membersGone(Effects<JobEvent> fx) {
    if (state.phase() == Phase.REVOKING) {
      revoked(fx);
    }
  }

  private void considerRevoked(Effects<JobEvent> fx) {
    if (revoking.done()) {
      revoked(fx);
    }
  }

  private void revoked(Effects<JobEvent> fx) {
    revoking.end(fx);
    gather(fx);
  }

  @Override
  public void revoked(ToMaster.Revoked told, Effects<JobEvent> fx) {
    if (revoking.told(told)) {
      gather(fx);
    } else if (state.isNewest(told.generation()) && !state.ended(told.generation())) {
      if (drain.halts()) {
        endForDrain(fx);
      } else if (halt.halts()) {
        endAsWished(halt.cause(), fx);
      } else if (state.grouped()
          || state.phase() == Phase.ORDERED) { // what it told before went with its link
        end(GroupEndCause.sign("node %s left it".formatted(told.node())), fx);
      }
      revoking.acknowledged(told);
      if (state.phase() == Phase.REVOKING) {
        considerRevoked(fx);
      }
    }
  }

  /** Unless it is for a drain, a former master wanted the end and could not write that down. */
  @Override
  public void halted(ToMaster.Halted halted, Effects<JobEvent> fx) {
    if (drain.halts()) {
      if (drain.halted(halted, fx)) {
        gather(fx);
      }
    } else if (reloads.halts()) {
      reloads.halted(halted, fx);
      gather(fx);
    } else if (!halt.halts()
        && state.grouped()
        && state.nodesReturn()
        && state.isNewest(halted.generation())) {
      end("a previous master had halted it", fx);
    }
  }

  @Override
  public void lastSaved(ToMaster.LastSaved saved, Effects<JobEvent> fx) {
    if (handover.told(saved)) {
      gather(fx);
    }
  }

  @Override
  public void overdue(Generation generation, JobEvent.Wait awaited, Effects<JobEvent> fx) {
    if (!state.isNewest(generation)) {
      return;
    }
    if (state.phase() == Phase.REVOKING && awaited != JobEvent.Wait.FIRST_STEP) {
      if (revoking.overdue(awaited, fx)) {
        revoked(fx);
      }
    } else if (state.phase() == Phase.JOINING
        && awaited == JobEvent.Wait.FIRST_STEP
        && !ending.finishing()) {
      notStarted(generation, fx);
    }
  }

  @Override
  public void nodeBack(NodeId node, ToMaster.Register register, Effects<JobEvent> fx) {
    anomalies.nodeBack(node, fx);
    revoking.nodeBack(node, register, fx);
    gathering.nodeBack(node, fx);
    handover.nodeBack(node, fx);
    reloads.nodeBack(node, fx);
    reach.nodeBack(node, fx.nowNs());
    fitness.nodeBack(node, register, fx.nowNs());
    if (!state.group().spans(node)) {
      return;
    }
    if (state.phase() == Phase.REVOKING) {
      revoking.repeat(node, fx);
    } else if (state.phase() == Phase.JOINING
        && register.seen().isBefore(state.group().generation())) {
      joining.tell(node, fx);
    } else if (state.phase() == Phase.TRAINING) {
      checkpoints.nodeBack(node, fx);
      drain.nodeBack(node, fx);
      halt.nodeBack(node, fx);
    }
  }
}
