package dev.muster.master.job.group;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.resume.LoadReport;
import dev.muster.master.job.resume.ScriptResumes;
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
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The group of a job: gather, form, train, revoke, gather again (ULFM: revoke, agree, shrink). The
 * agreement itself is made in the data plane; here the nodes only report the agreed step.
 *
 * <p>Each stage is a class: {@link QuorumWait}, {@link GroupFormation}, {@link GroupStartup},
 * {@link GroupCheckpoints} while it trains, {@link GroupEnding}. This class leads from one stage to
 * the next. A worker keeps its process from group to group, unless it retires; a stand-in always
 * retires.
 */
public final class TrainingGroup {
  /** The timer of the one wait that a group has while it joins or ends. */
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
  private final DataRequests data;
  private final ScriptResumes resumes;
  private final StandInExits standIns;
  private final GroupEnding groupEnding;
  private final MemberExits exits;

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
      DataRequests data,
      ScriptResumes resumes) {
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
    this.data = data;
    this.resumes = resumes;
    this.standIns = new StandInExits(state);
    this.groupEnding =
        new GroupEnding(
            state,
            ending,
            gathering,
            drain,
            halt,
            reloads,
            joining.store(),
            revoking,
            checkpoints,
            standIns,
            this::gather);
    this.exits =
        new MemberExits(
            state,
            ending,
            groupEnding,
            revoking,
            gathering,
            drain,
            halt,
            reloads,
            fitness,
            casualties,
            standIns);
  }

  /** Returns the part that ends groups. */
  public GroupEnding ending() {
    return groupEnding;
  }

  /** Returns the part that takes the exits of workers. */
  public MemberExits exits() {
    return exits;
  }

  /** Returns the part that takes requests for data. */
  public DataRequests data() {
    return data;
  }

  /**
   * A new master took over.
   *
   * @param groupStays whether a training group continues unchanged; otherwise a new group forms
   * @param isReopened whether the job had ended in an orderly way, so that the next group is no
   *     recovery
   */
  public void masterReplaced(boolean groupStays, boolean isReopened, Effects<JobEvent> fx) {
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
      if (isReopened) {
        groupEnding.endAsWished("the run was resumed", fx);
      } else {
        end("master restarted", fx);
      }
    }
  }

  /** Makes a group that masters of an earlier round formed the job's own, before any other. */
  public void adopt(AdoptedGroup adopted, Effects<JobEvent> fx) {
    gathering.end(fx);
    joining.adopt(adopted, fx);
    anomalies.formed();
    if (state.hasStandIns()) {
      checkpoints.files().started();
    }
  }

  private void resumed(String what, Effects<JobEvent> fx) {
    fx.note(
        "master.resumed",
        "master resumed: incarnation=%d; generation %s %s"
            .formatted(state.incarnation(), state.group().generation(), what));
  }

  /**
   * The members do not notice a change of master. To the new master, all links have ended: nodes
   * reconnect and report what has happened, or are declared dead.
   */
  private void goOn(Effects<JobEvent> fx) {
    if (state.phase() == Phase.TRAINING) {
      checkpoints.goOn(fx);
    } else {
      joining.limit(fx);
    }
  }

  // ---- gather

  /** Starts the missing workers, and forms the next group if its members are ready. */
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
    boolean hasChanged = reach.look(fx);
    var obstacle = reach.obstacle();
    if (obstacle.isPresent()) {
      end(obstacle.get(), fx);
      return;
    }
    if (hasChanged && state.phase() == Phase.TRAINING) {
      joining.says(fx);
    }
    if (state.phase() == Phase.TRAINING) {
      checkpoints.start(fx);
    }
    if (drain.endsGroup(fitness.underWay(), fx)) {
      groupEnding.endForDrain(fx);
      return;
    }
    if (halt.halts()) {
      groupEnding.regroup(halt.cause(), fx);
      return;
    }
    if (reloads.endsGroup(drain.pending(), fx)) {
      groupEnding.regroup(Reloads.CAUSE, fx);
      return;
    }
    if (reloads.halts()) {
      return;
    }
    gathering.launch(fx);
    if (!drain.pending() && !standIns.anyHasFinished()) {
      considerGrowth(fx);
    }
    if (state.phase() == Phase.TRAINING && !fitness.underWay() && !drain.pending()) {
      gathering.faster(fx).ifPresent(reason -> end(reason, fx));
      if (state.phase() == Phase.TRAINING && gathering.rejoinsTensorGroups()) {
        groupEnding.regroup("a tensor-parallel group that spans nodes moves into one node", fx);
      }
    }
    if (state.phase() == Phase.GATHERING
        && drain.allowsGroup(fx)
        && reloads.allowsGroup(fx)
        && !joining.store().backsOff(fx)) {
      gathering.decide(fx).ifPresentOrElse(decision -> decided(decision, fx), () -> waits(fx));
    }
  }

  private void waits(Effects<JobEvent> fx) {
    fitness.waits(fx);
    joining.fetchEarly(fx);
  }

  /** Gathers after a message that every node sends, and that may be one of thousands in a row. */
  public void gatherSoon(Effects<JobEvent> fx) {
    if (!gathering.postpones(fx)) {
      gather(fx);
    }
  }

  private void decided(Rendezvous.Decision decision, Effects<JobEvent> fx) {
    switch (decision) {
      case Rendezvous.Decision.Form(var workers, var reason) -> {
        if (!refusesStorage(workers.stream(), fx)
            && canMeet(workers.stream(), fx)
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

  /** Processes that start with their group would hang if their hosts did not reach each other. */
  private boolean canMeet(Stream<WorkerId> workers, Effects<JobEvent> fx) {
    return !state.hasStandIns()
        || reach.tried(workers.map(WorkerId::node).distinct().sorted().toList(), fx);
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
          .filter(_ -> canMeet(gathering.candidates(), fx))
          .ifPresent(
              worker -> groupEnding.grow("worker " + worker + " joins: the group grows", fx));
    } else if (state.phase() == Phase.TRAINING
        && GroupBuggify.taken(Buggify.REGROUP_NEEDLESS, state.group(), fx)) {
      end("for no reason", fx);
    }
  }

  /**
   * Cordons or uncordons a node.
   *
   * @return why the request is refused; empty if the change is under way
   */
  public Optional<String> rest(JobEvent.RestRequested request, Effects<JobEvent> fx) {
    return request.rest()
        ? rest.begin(request.node(), request.reason(), fx)
        : rest.end(request.node(), request.reason(), fx);
  }

  /** Returns the reloads of the job. */
  public Reloads reloads() {
    return reloads;
  }

  /** A worker can take a rank now. */
  public void workerReady(WorkerId worker, Effects<JobEvent> fx) {
    gathering.ready(worker);
    if (gathering.manyStarting()) {
      gatherSoon(fx);
    } else {
      gather(fx);
    }
  }

  /** A node reports which peers its connectivity probe could not reach. */
  public void peersTried(ToMaster.PeersTried told, Effects<JobEvent> fx) {
    reach.told(told);
    gather(fx);
  }

  /** A node reports the result of its health check. */
  public void nodeTried(ToMaster.NodeTried told, Effects<JobEvent> fx) {
    if (fitness.told(told, fx.nowNs())) {
      gather(fx);
    }
  }

  /** A node has listed the checkpoints in the storage. */
  public void checkpointsListed(ToMaster.CheckpointsListed listed, Effects<JobEvent> fx) {
    gathering.listed(listed, fx);
    gather(fx);
  }

  // ---- join

  private void form(List<WorkerId> workers, String reason, Effects<JobEvent> fx) {
    gathering.forms(fx);
    joining.form(workers, reason, fx);
    anomalies.formed();
    data.formed();
    standIns.formed();
    if (!state.hasStandIns()) {
      joining.refusal().ifPresent(refusal -> LoadReport.endsJob(refusal, ending, fx));
    }
  }

  /** Returns a clause on a node that its health check has found broken or slow. */
  public Optional<String> verdictOn(Node node) {
    return fitness.verdictOn(node);
  }

  /** Returns whether the other nodes could train at once if this node left. */
  public boolean continuesWithout(Node node) {
    return drain.continuesWithout(node.id);
  }

  /** The journal holds the decision to form {@code generation}. */
  public void durable(Generation generation, Effects<JobEvent> fx) {
    if (state.phase() != Phase.ORDERED || !state.isNewest(generation)) {
      return;
    }
    if (!state.hasStandIns()) {
      joining.begin(fx);
    } else if (joining.store().wanted()) {
      joining.store().open(fx);
    } else {
      startProcesses(joining.store().ofRankZero(), fx);
    }
  }

  /** A node has opened the store of a group of stand-ins, or failed to. */
  public void storeOpened(ToMaster.StoreOpened opened, Effects<JobEvent> fx) {
    if (!joining.store().expected(opened, fx)) {
      return;
    }
    if (opened.problem().isEmpty()) {
      startProcesses(opened.endpoint(), fx);
    } else {
      storeFailed(opened.problem(), fx);
    }
  }

  /** Nothing is started on a node that has given notice, and the group forms again without it. */
  private void startProcesses(String store, Effects<JobEvent> fx) {
    if (drain.pending()) {
      groupEnding.endForDrain(fx);
      return;
    }
    joining.beginAt(store, fx);
    checkpoints.files().started();
    checkpoints.files().prefetch(fx);
  }

  private void storeFailed(String problem, Effects<JobEvent> fx) {
    String text = joining.store().failed(problem, fx.nowNs());
    fx.note("store.failed", text);
    if (ending.charge(joining.store().failure(), text, fx)) {
      end("its store was not opened", fx);
    }
  }

  /** Some ranks have not come to the store at which the other ranks wait. */
  public void ranksMissing(ToMaster.RanksMissing told, Effects<JobEvent> fx) {
    joining.store().missing(told, fx);
  }

  /** A node is still fetching the state that its ranks resume from. */
  public void fetching(ToMaster.Fetching fetching, Effects<JobEvent> fx) {
    if (joins(fetching.generation())) {
      joining.limit(fx);
    } else {
      handover.savesGoOn(fetching.generation(), fx);
    }
  }

  /**
   * A member is slow but makes progress, so the time limit of its group's start or end restarts.
   */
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

  /** The members of a node have reached a stage of their group's start. */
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
      if (!state.haltsAtSnapshot() || event.step() > 0) { // step 0: the script only began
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
  public void restoreFailed(ToMaster.RestoreFailed failed, Effects<JobEvent> fx) {
    if (state.grouped() && state.isNewest(failed.generation())) {
      long step = state.startStep();
      // The processes of stand-ins ask for their state after the group has begun at step 0.
      var what = step == 0 ? "the saved state" : "the state of step " + step;
      String text =
          RestoreProblem.INCOMPLETE
              .causeIn(failed.problem())
              .map(cause -> "training cannot resume from step " + step + ", because " + cause)
              .orElse(
                  LoadReport.isOfScript(failed.problem())
                      ? LoadReport.text(failed.problem())
                      : "node %s cannot read %s: %s"
                          .formatted(failed.node(), what, failed.problem()));
      if (!LoadReport.isRefusal(failed.problem())) {
        fx.note("restore.failed", text);
      }
      if (reloads.fails(text, "", fx)) {
        if (state.hasStandIns()) {
          resumes.forget(); // the new code is at fault, not the state
        }
        gather(fx);
        return;
      }
      var refusal =
          state.hasStandIns()
              ? resumes.failed(failed.node(), failed.problem())
              : joining.unreadable(failed.unread(), failed.problem());
      if (!LoadReport.endsJob(refusal.orElse(""), ending, fx)) {
        end(text, fx);
      }
    }
  }

  /**
   * Charges a late start to the first rank that is behind, so that a group which never starts ends
   * the job.
   */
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

  /** Returns the checkpoint rounds and copy rounds. */
  public GroupCheckpoints checkpoints() {
    return checkpoints;
  }

  /** The ranks of a node keep their framework's files in snapshots. */
  public void savesFiles(ToMaster.SavesFiles report, Effects<JobEvent> fx) {
    boolean wentBack = false;
    if (state.hasStandIns()) {
      checkpoints.files().savesFiles(report, fx);
    } else {
      wentBack = state.grouped() && joining.continuesAfter(report.step());
    }
    if (state.phase() == Phase.TRAINING) {
      checkpoints.savesFiles(wentBack, fx);
      checkpoints.start(fx);
    }
  }

  /** A former master has leased the data ranges of this group. */
  public void rangesUnknown(Generation generation, Effects<JobEvent> fx) {
    if (data.lentByFormer() && state.isNewest(generation)) {
      end("the leases of data ranges were lost with the previous master", fx);
    }
  }

  /** The training loss is NaN or infinite, or finite again. */
  public void lossNotFinite(ToMaster.LossNotFinite told, Effects<JobEvent> fx) {
    divergence.told(told, fx).ifPresent(reason -> end(reason, fx));
  }

  /** The ranks have found a silent failure, which is reported here for the first time. */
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

  // ---- revoke

  private void end(String cause, Effects<JobEvent> fx) {
    groupEnding.end(cause, fx);
  }

  /** Members of a node have saved their state of a group that is over. */
  public void lastSaved(ToMaster.LastSaved saved, Effects<JobEvent> fx) {
    if (handover.told(saved)) {
      gather(fx);
    }
  }

  /** A wait of this generation has taken too long. */
  public void overdue(Generation generation, JobEvent.Wait awaited, Effects<JobEvent> fx) {
    if (!state.isNewest(generation)) {
      return;
    }
    if (awaited == JobEvent.Wait.STORE) {
      if (joining.store().opening(generation)) {
        storeFailed("no answer in " + CommandStore.OPEN_NS / 1_000_000_000L + " s", fx);
      }
    } else if (state.phase() == Phase.REVOKING && awaited != JobEvent.Wait.FIRST_STEP) {
      groupEnding.overdue(awaited, fx);
    } else if (state.phase() == Phase.JOINING
        && awaited == JobEvent.Wait.FIRST_STEP
        && !ending.finishing()) {
      notStarted(generation, fx);
    }
  }

  /** A node is linked again: repeats the command that the node may have missed. */
  public void nodeBack(NodeId node, ToMaster.Register register, Effects<JobEvent> fx) {
    anomalies.nodeBack(node, fx);
    revoking.nodeBack(node, register, fx);
    gathering.nodeBack(node, fx);
    handover.nodeBack(node, fx);
    reloads.nodeBack(node, fx);
    reach.nodeBack(node, fx.nowNs());
    fitness.nodeBack(node, register, fx.nowNs());
    checkpoints.files().nodeBack(node, fx);
    if (!state.group().spans(node)) {
      return;
    }
    if (state.phase() == Phase.REVOKING) {
      if (state.hasStandIns()) { // the halt gives the ranks their time to save
        drain.repeatHalt(node, fx);
        halt.repeat(node, fx);
      }
      revoking.repeat(node, fx);
    } else if (state.phase() == Phase.JOINING
        && (register.seen().isBefore(state.group().generation())
            || state.hasStandIns())) { // the store's command has the same generation
      joining.tell(node, fx);
    } else if (state.phase() == Phase.TRAINING) {
      checkpoints.nodeBack(node, fx);
      drain.repeatHalt(node, fx);
      halt.repeat(node, fx);
    }
  }
}
