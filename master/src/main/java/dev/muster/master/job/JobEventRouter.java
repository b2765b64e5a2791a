package dev.muster.master.job;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.checkpoint.Exposure;
import dev.muster.master.health.DeadHostDetector;
import dev.muster.master.health.LastHeard;
import dev.muster.master.job.data.Datasets;
import dev.muster.master.job.data.Lending;
import dev.muster.master.job.end.FailureAccounting;
import dev.muster.master.job.end.FinalStepResults;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.end.JobShutdown;
import dev.muster.master.job.end.Restarts;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.group.AbsentStateHolders;
import dev.muster.master.job.group.AnomalyHandler;
import dev.muster.master.job.group.BadStepHandler;
import dev.muster.master.job.group.ConnectivityChecks;
import dev.muster.master.job.group.CordonedNodes;
import dev.muster.master.job.group.DataRequests;
import dev.muster.master.job.group.DeviceStrikes;
import dev.muster.master.job.group.DrainHandover;
import dev.muster.master.job.group.GroupCheckpoints;
import dev.muster.master.job.group.GroupFormation;
import dev.muster.master.job.group.GroupRevocation;
import dev.muster.master.job.group.GroupStartup;
import dev.muster.master.job.group.HealthCheckScheduler;
import dev.muster.master.job.group.LayoutChoice;
import dev.muster.master.job.group.LayoutHandover;
import dev.muster.master.job.group.LeftOut;
import dev.muster.master.job.group.MeshSeating;
import dev.muster.master.job.group.QuorumWait;
import dev.muster.master.job.group.Reloads;
import dev.muster.master.job.group.ScriptFiles;
import dev.muster.master.job.group.SnapshotHalt;
import dev.muster.master.job.group.Successors;
import dev.muster.master.job.group.TaintRemoval;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.group.WorkerFailures;
import dev.muster.master.job.group.WorkerHandover;
import dev.muster.master.job.resume.ScriptResumes;
import dev.muster.master.job.resume.StateChoice;
import dev.muster.master.job.resume.StateSearch;
import dev.muster.master.job.saving.CheckpointCommit;
import dev.muster.master.job.saving.Copying;
import dev.muster.master.job.saving.Inventory;
import dev.muster.master.job.saving.Salvage;
import dev.muster.master.job.saving.StorageChecks;
import dev.muster.master.job.saving.StorageMap;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.AnomalyPolicy;
import dev.muster.master.job.state.BadStepPolicy;
import dev.muster.master.job.state.Drain;
import dev.muster.master.job.state.Evidence;
import dev.muster.master.job.state.FailureRisk;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.ProgressPublisher;
import dev.muster.master.job.state.Recoveries;
import dev.muster.master.job.state.SavePacing;
import dev.muster.master.job.state.StatusLine;
import dev.muster.master.job.state.StepProgress;
import dev.muster.master.job.state.Stragglers;
import dev.muster.master.job.state.TaintedWorkers;
import dev.muster.master.job.state.TrainingFigures;
import dev.muster.master.job.state.WorkerDevices;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * Creates and connects the parts of a job, and routes every event and every message of an agent to
 * the part that it concerns. Decides nothing.
 */
final class JobEventRouter {
  private final Fleet fleet = new Fleet();
  private final LostHolders lostHolders = new LostHolders();
  private final CheckpointLedger ledger = new CheckpointLedger(); // snapshots and checkpoints
  private final StateChoice choice = new StateChoice(ledger);
  private final StorageMap storages = new StorageMap();
  private final Evidence evidence = new Evidence();
  private final TrainingFigures figures = new TrainingFigures();
  private final HeldShards parts = new HeldShards();
  private final Stragglers stragglers = new Stragglers();
  private final WorkerDevices devices = new WorkerDevices();

  /**
   * Workers with a hang verdict, until they are known to be gone. The kill command may be lost
   * while the node is disconnected, and the agent then reports the worker as healthy.
   */
  private final Set<WorkerId> doomed = new TreeSet<>();

  private final JobState state;
  private final StepProgress steps;
  private final Heartbeats heartbeats;
  private final Recoveries recoveries;
  private final SavePacing saves;
  private final Drain drain;
  private final AnomalyLog anomalies;
  private final ProgressPublisher publication;
  private final Salvage salvage;
  private final StorageChecks storageChecks;
  private final Restarts restarts;
  private final JobEndDecision ending;
  private final JobShutdown closing;
  private final StateSearch search;
  private final ScriptResumes resumes;
  private final TrainingGroup groupLife;
  private final WorkerLifecycle workers;
  private final FailureAccounting blame;
  private final NodeLiveness nodes;
  private final LeaseRenewal leasing;
  private final PreludeOffers preludes;
  private final transient ProfileOffers profiles;
  private final transient SlowRanks slow;
  private final HostProbes knocking;
  private final LeavingNodes departures;
  private final transient RiskyNodes risks;
  private final transient NodeCare care;
  private final FailedGpus failedGpus;
  private final SpareRelease spareRelease;
  private final Registration registration;
  private final OperatorChanges adjustments;
  private final EpochStart epoch;

  JobEventRouter(JobConfig config, LastHeard lastHeard) {
    final var orders = new AgentCommands(fleet);
    steps = new StepProgress(lostHolders);
    state = new JobState(config, fleet, steps);
    heartbeats = new Heartbeats(config.health(), lastHeard, fleet);
    recoveries = new Recoveries(evidence);
    drain = new Drain();
    anomalies = new AnomalyLog(state, orders, devices);
    var exposure = new Exposure();
    var risk = new FailureRisk(exposure, recoveries);
    saves = new SavePacing(state, orders, risk, parts);
    var status = new StatusLine(fleet);
    final var losses = new BadStepPolicy();

    var persisting = new CheckpointCommit(state, orders, ledger, storages, status, saves, risk);
    publication =
        new ProgressPublisher(
            state,
            fleet,
            figures,
            status,
            recoveries,
            stragglers,
            anomalies,
            saves,
            persisting::canSave);
    salvage = new Salvage(state, fleet, orders, ledger, storages, persisting::failed, this::saved);
    storageChecks = new StorageChecks(state, fleet, orders, storages);
    restarts = new Restarts(state);
    blame = new FailureAccounting(state, exposure, evidence, restarts, ledger);
    var finish = new FinalStepResults(state, steps, fleet, status, anomalies);
    closing =
        new JobShutdown(
            state, fleet, orders, persisting, blame, finish, recoveries, publication, anomalies);
    ending =
        new JobEndDecision(
            state, heartbeats, status, losses, ledger, persisting, salvage, blame, finish, closing);

    var shares = new WorkersPerNode(state, fleet);
    var copying = new Copying(state, fleet, orders, saves, risk, persisting.rounds());

    search = new StateSearch(state, fleet, orders, ledger, choice);
    resumes = new ScriptResumes(state, orders, choice, search);
    var files = new ScriptFiles(state, steps, fleet, storageChecks, ledger, choice, search);
    var checkpoints =
        new GroupCheckpoints(state, exposure, saves, persisting, copying, ending, files);
    groupLife = training(orders, shares, status, losses, checkpoints);

    workers =
        new WorkerLifecycle(
            state, steps, fleet, orders, doomed, figures, groupLife, ending, closing);
    var witnesses = new DeadHostDetector(HostProbes.silenceNs(config.beatNs()));
    nodes =
        new NodeLiveness(
            state, steps, fleet, heartbeats, witnesses, ledger, exposure, workers, ending, closing);
    knocking = new HostProbes(state, fleet, orders, heartbeats, witnesses, nodes);
    leasing = new LeaseRenewal(state, steps, fleet, orders, heartbeats, figures);
    preludes = new PreludeOffers(state, orders);
    profiles = new ProfileOffers(state, orders);
    slow = new SlowRanks(state, orders);
    departures = new LeavingNodes(state, fleet, orders, drain, nodes, groupLife, recoveries);
    risks = new RiskyNodes(state, fleet, shares, drain);
    var faults = new FaultyNodes(state, fleet, risks, groupLife, stragglers, devices);
    care =
        new NodeCare(
            new GpuChecks(state, fleet, orders, faults),
            faults,
            new NodeReplacement(state, fleet, faults));
    failedGpus = new FailedGpus(state, fleet, orders, workers, groupLife);
    spareRelease = new SpareRelease(state, fleet, orders, shares);
    adjustments = new OperatorChanges(state, fleet, orders, shares, groupLife, ending);
    var adoption = new WorkerReconciler(state, fleet, orders, doomed, workers, blame);
    registration =
        new Registration(
            state,
            steps,
            fleet,
            orders,
            heartbeats,
            lostHolders,
            ledger,
            adoption,
            groupLife,
            ending);
    epoch =
        new EpochStart(
            state,
            fleet,
            status,
            registration,
            new Adoption(
                state, fleet, heartbeats, ledger, figures, doomed, registration, groupLife),
            this::route);
  }

  private TrainingGroup training(
      AgentCommands orders,
      WorkersPerNode shares,
      StatusLine status,
      BadStepPolicy losses,
      GroupCheckpoints checkpoints) {
    var holders = new AbsentStateHolders(fleet, lostHolders, heartbeats, steps, ledger, doomed);
    var inventory = new Inventory(state, steps, fleet, orders, ledger);
    var layouts = new LayoutChoice(state);
    var tainted = new TaintedWorkers();
    var policy = new AnomalyPolicy();
    var seating = new MeshSeating(state, fleet, shares, parts);
    var formation =
        new GroupFormation(
            state,
            steps,
            fleet,
            ledger,
            choice,
            storages,
            parts,
            saves,
            losses,
            recoveries,
            layouts,
            seating,
            tainted,
            policy);
    var leftOut = new LeftOut(state, steps, fleet, orders, lostHolders);
    var reach = new ConnectivityChecks(state, fleet, orders);
    var fitness = new HealthCheckScheduler(state, fleet, orders, reach);
    var handover = new LayoutHandover(state, fleet, orders, ledger, parts, layouts, status);
    var gathering =
        new QuorumWait(
            state,
            fleet,
            orders,
            shares,
            parts,
            status,
            holders,
            inventory,
            storageChecks,
            fitness,
            recoveries,
            layouts,
            seating,
            restarts);
    var successors = new Successors(state, fleet, shares, layouts, gathering);
    return new TrainingGroup(
        state,
        ending,
        reach,
        fitness,
        gathering,
        handover,
        new CordonedNodes(state, fleet, shares, layouts, handover),
        new DrainHandover(state, fleet, orders, drain, parts, successors, handover, ending),
        new SnapshotHalt(state, fleet, orders),
        new Reloads(
            state,
            fleet,
            orders,
            drain,
            status,
            new WorkerHandover(state, recoveries, gathering, handover),
            anomalies),
        new GroupStartup(
            state, steps, fleet, orders, formation, recoveries, status, reach, fitness, layouts),
        new GroupRevocation(
            state, steps, fleet, orders, heartbeats, recoveries, status, leftOut, holders),
        new WorkerFailures(state, steps, fleet, orders, lostHolders, doomed),
        new BadStepHandler(state, steps, ledger, losses, ending, anomalies),
        new AnomalyHandler(
            state,
            policy,
            anomalies,
            new TaintRemoval(state, fleet, orders, ledger, tainted, anomalies),
            new DeviceStrikes(fleet, orders, devices),
            ending),
        checkpoints,
        new DataRequests(
            state,
            new Lending(state, orders, this::mayStep),
            new Datasets(state, orders, this::mayStep)),
        resumes);
  }

  /** Whether members may make a step: a group that halts still finishes its current step. */
  private boolean mayStep() {
    return state.grouped() || salvage.halts();
  }

  private void saved(Effects<JobEvent> fx) {
    ending.saved(fx);
  }

  JobState state() {
    return state;
  }

  Heartbeats heartbeats() {
    return heartbeats;
  }

  Recoveries recoveries() {
    return recoveries;
  }

  NodeCare care() {
    return care;
  }

  JobEndDecision ending() {
    return ending;
  }

  void handle(JobEvent event, Effects<JobEvent> fx) {
    if (event instanceof JobEvent.FromAgent(var _, ToMaster.NoticesFailed failed)) {
      risks.unwatched(failed, fx); // This is sent once, often while agents are still awaited.
    }
    epoch.handle(event, fx);
  }

  private void route(JobEvent event, Effects<JobEvent> fx) {
    switch (event) {
      case JobEvent.EpochBegun(var living) -> epoch.begin(living);
      case JobEvent.GenerationsUsed(var highest) -> state.used(highest);
      case JobEvent.NodesAlive _, JobEvent.EpochOverdue _ -> {} // the wait has ended before
      case JobEvent.Started started -> started(started, false, fx);
      case JobEvent.Reopened reopened -> reopened(reopened, fx);
      case JobEvent.Resized resized -> state.resize(resized, fx);
      case JobEvent.Carried carried -> goOnFrom(carried);
      case JobEvent.FromAgent(var node, var message) -> heard(node, message, fx);
      case JobEvent.Answered(var answers) -> answered(answers, fx);
      case JobEvent.Beats beats -> leasing.replayed(beats);
      case JobEvent.LinkLost(var node, var reason) -> nodes.linkLost(node, reason, fx);
      case JobEvent.AdmissionDue() -> {} // taken by PacedRegistrations
      case JobEvent.SchedulerReady _,
          JobEvent.SchedulerDue _,
          JobEvent.SchedulerAnswered _,
          JobEvent.FaultsDue _,
          JobEvent.GpuChecksDue _ -> {} // taken by NodeCare
      case JobEvent.HealthCheck(var dueNs) -> {
        nodes.checkHealth(dueNs, fx);
        if (state.phase() != Phase.OVER) {
          publication.publish(fx);
        }
      }
      case JobEvent.KnockDue() -> knocking.due(fx);
      case JobEvent.NodeSilent silent -> nodes.silent(silent, fx);
      case JobEvent.StartOverdue(var worker) -> workers.startOverdue(worker, fx);
      case JobEvent.Durable(var generation) -> {
        state.seen(generation); // The replay of an older version's journal may not have formed it.
        groupLife.durable(generation, fx);
      }

      case JobEvent.RangesUnknown(var generation) -> groupLife.rangesUnknown(generation, fx);
      case JobEvent.Recheck() -> groupLife.gather(fx);
      case JobEvent.Overdue(var generation, var wait) -> groupLife.overdue(generation, wait, fx);
      case JobEvent.StopRequested(var reason) -> ending.stop(reason, fx);
      case JobEvent.Signalled(var signal, var reason) -> {
        closing.passOn(signal);
        ending.stop(reason, fx);
      }
      case JobEvent.StopDue _, JobEvent.EndUntold _ -> {} // only in stored journals
      case JobEvent.LeaveDue(var node) -> departures.due(node, fx);
      case JobEvent.CheckpointRequested request -> groupLife.checkpoints().requested(request, fx);
      case JobEvent.PauseRequested request -> adjustments.pause(request, fx);
      case JobEvent.ResizeRequested request -> adjustments.resize(request, fx);
      case JobEvent.RestRequested request -> adjustments.rest(request, fx);
      case JobEvent.ReloadRequested request -> adjustments.reload(request, fx);
      case JobEvent.Revised(var kept) -> groupLife.reloads().recorded(kept, fx);
      case JobEvent.PersistDue() -> groupLife.checkpoints().persistDue(fx);
      case JobEvent.CopyDue() -> groupLife.checkpoints().copyDue(fx);
      case JobEvent.LastCheckpointOverdue() -> ending.withoutLastCheckpoint(fx);
      case JobEvent.SalvageOverdue() -> salvage.overdue(fx);
      case JobEvent.CensusOverdue() -> salvage.censusOverdue(fx);
      case JobEvent.HaltOverdue() -> salvage.haltOverdue(fx);
      case JobEvent.SalvageRetry() -> salvage.retry(fx);
      case JobEvent.ShutdownOverdue() -> closing.overdue(fx);
    }
  }

  /** Returns a summary of the job's progress, for {@link #goOnFrom}. */
  JobEvent.Carried carried() {
    return new JobEvent.Carried(
        state.highest(),
        steps.committed(),
        ledger.stored().stream()
            .map(point -> new ToMaster.Stored(point.generation(), point.step()))
            .toList(),
        steps.skipped().pairs(),
        state.asked().size());
  }

  /** Restores the summary. All other state was reported by processes that are gone. */
  private void goOnFrom(JobEvent.Carried carried) {
    state.seen(carried.generation());
    state.resized(carried.size());
    steps.replayed(carried.committedStep());
    steps.skip(new SkippedBatches(carried.skipped()));
    carried.stored().forEach(at -> ledger.stored(new Point(at.step(), at.generation())));
  }

  private void started(JobEvent.Started started, boolean isReopened, Effects<JobEvent> fx) {
    state.masterStarted(started.incarnation(), fx.nowNs());
    steps.witnessed(started.lastStep());
    nodes.masterStarted(fx);
    drain.masterStarted(fx);
    if (state.ending()) {
      ending.resume(fx);
      return;
    }
    if (started.resumed()) {
      groupLife.masterReplaced(started.groupStays(), isReopened, fx);
    }
    groupLife.gather(fx);
  }

  private void reopened(JobEvent.Reopened reopened, Effects<JobEvent> fx) {
    ending.reopen(fx);
    choice.forget();
    groupLife.reloads().reopened(fx);
    fx.note("job.reopened", "the job had ended before its last step, and resumes");
    var start = new JobEvent.Started(reopened.incarnation(), true, reopened.lastStep(), false);
    started(start, true, fx);
    if (fleet.isEmpty() && ledger.unstored().isEmpty()) {
      // The former nodes have nothing that storage lacks, and may never come back.
      fleet.nodes().forEach(node -> ledger.lost(node.id));
      ledger.newestStored().ifPresent(point -> lostHolders.forgetUpTo(point.step()));
      groupLife.ending().membersGone(fx);
    }
  }

  private void heard(NodeId from, ToMaster message, Effects<JobEvent> fx) {
    var node = fleet.node(from);
    if (message instanceof ToMaster.Register register) {
      if (registration.rejects(node, register, fx)) {
        return;
      }
      departures.registers(node, register, fx);
      registration.register(node, register, fx);
      nodes.registered(node, fx);
      knocking.registered(register, fx);
    } else if (node.usable()) {
      heartbeats.health().heard(node.id, fx.nowNs());
      accept(node, message, fx);
    } else {
      refuse(from, message, fx);
    }
  }

  /**
   * Replays journaled answers one by one, so each has the effect that it would have had alone. They
   * do not show that a node is alive: only the master that journaled them received them, and the
   * journaled heartbeats count instead.
   */
  private void answered(List<ToMaster.Answer> answers, Effects<JobEvent> fx) {
    for (var answer : answers) {
      var node = fleet.node(answer.node());
      if (node.usable()) {
        accept(node, answer, fx);
      } else {
        refuse(node.id, answer, fx);
      }
    }
  }

  /**
   * Refuses a message from a node that was declared dead. Only a worker's exit is still of use: the
   * job need not wait for that worker any more.
   */
  private void refuse(NodeId from, ToMaster message, Effects<JobEvent> fx) {
    fx.note(
        "message.refused",
        "refused: node="
            + from
            + " was declared dead; message="
            + message.getClass().getSimpleName());
    if (message instanceof ToMaster.WorkerExited exited) {
      doomed.remove(exited.worker());
      if (lostHolders.ended(exited.worker())) {
        groupLife.gather(fx);
      }
    }
  }

  private void reported(ToMaster.Anomaly anomaly, Effects<JobEvent> fx) {
    if (anomaly.kind().equals(Anomaly.CHANGED)) {
      fx.note("job.changed", anomaly.text());
      fx.perform(new JobAction.KeepChange(anomaly.step(), anomaly.text()));
    } else {
      groupLife.anomaly(anomaly, fx);
    }
  }

  private void savesFiles(ToMaster.SavesFiles report, Effects<JobEvent> fx) {
    // The masters of a new round may have started a command again before they hear of its files.
    boolean isNews = state.hasStandIns() && !state.files().used();
    if (state.isNewest(report.generation()) || state.group().isEmpty() || isNews) {
      state.savesFiles(report);
      groupLife.reloads().trainingBegins();
      groupLife.savesFiles(report, fx);
      ending.requireResumableSize(fx);
    }
  }

  /** Without {@code --auto} a worker changes a setting only if it must, as for lack of memory. */
  private String asked() {
    return state.spec().worker().environment().containsKey("MUSTER_AUTO") ? "auto: " : "";
  }

  private void accept(Node node, ToMaster message, Effects<JobEvent> fx) {
    switch (message) {
      case ToMaster.Beat beat -> {
        leasing.beat(node, beat, fx);
        preludes.update(node, fx);
        profiles.passOn(node, fx);
        slow.passOn(node, fx);
      }
      case ToMaster.PreludeRecorded recorded -> {
        heartbeats.lives(node.id, fx.nowNs());
        preludes.recorded(recorded);
      }
      case ToMaster.Profiled(_, var profile) -> {
        heartbeats.lives(node.id, fx.nowNs());
        profiles.reported(profile);
      }
      case ToMaster.WorkerReady ready -> workers.ready(ready, fx);
      case ToMaster.WorkerExited exited -> {
        blame.exited(exited);
        workers.exited(exited, fx);
      }
      case ToMaster.WorkerHung told -> workers.hung(told, fx);
      case ToMaster.Revoked revoked -> {
        ledger.holds(revoked.node(), revoked.snapshots());
        groupLife.ending().revoked(revoked, fx);
        salvage.revoked(revoked, fx);
      }
      case ToMaster.Halted halted -> {
        salvage.halted(halted, fx);
        groupLife.ending().halted(halted, fx);
      }
      case ToMaster.SnapshotsHeld held -> {
        ledger.holds(held.node(), held.snapshots());
        salvage.goOn(fx);
      }
      case ToMaster.LastSaved saved -> {
        salvage.lastSaved(saved, fx);
        groupLife.lastSaved(saved, fx);
      }
      case ToMaster.LossNotFinite told -> groupLife.lossNotFinite(told, fx);
      case ToMaster.Anomaly anomaly -> {
        if (!ending.announced(anomaly, fx) && anomalies.isNew(anomaly)) {
          reported(anomaly, fx);
        }
      }
      case ToMaster.GroupDiagnosed(var _, var generation, var text) -> {
        fx.note("group.diagnosed", "generation %s: %s".formatted(generation, text));
        evidence.told(generation, text);
      }
      case ToMaster.Reached reached -> {
        boolean wasJoining = state.phase() == Phase.JOINING;
        groupLife.reached(reached, fx);
        if (wasJoining && state.phase() == Phase.TRAINING) {
          spareRelease.trainingBegan(fx);
        }
      }
      case ToMaster.Fetching fetching -> groupLife.fetching(fetching, fx);
      case ToMaster.Progressing told -> {
        heartbeats.lives(node.id, fx.nowNs());
        slow.progressing(told, fx);
        groupLife.progressing(told, fx);
      }
      case ToMaster.Starting told -> {
        slow.remark(told.remark(), fx);
        workers.starting(told.workers(), fx);
      }
      case ToMaster.StatesHeld held -> search.held(held, fx);
      case ToMaster.ResumeAsked asked -> {
        heartbeats.lives(node.id, fx.nowNs());
        resumes.asked(asked, fx);
      }
      case ToMaster.RestoreFailed failed -> groupLife.restoreFailed(failed, fx);
      case ToMaster.ShardsWritten written -> groupLife.checkpoints().shardsWritten(written, fx);
      case ToMaster.MemoryShort report -> spareRelease.memoryShort(report, fx);
      case ToMaster.SavesFiles report -> savesFiles(report, fx);
      case ToMaster.SaveCost cost -> {
        if (cost.generation().equals(state.group().generation())) {
          steps.timed(cost.stepNs());
        }
        saves.told(cost, fx);
      }
      case ToMaster.WorkerTuned(var worker, var text) -> {
        heartbeats.lives(node.id, fx.nowNs());
        fx.note("worker.tuned", "%sworker %s: %s".formatted(asked(), worker, text));
      }
      case ToMaster.StepsPlanned planned -> {
        heartbeats.lives(node.id, fx.nowNs());
        figures.planned(planned.steps());
      }
      case ToMaster.Gang _ -> {} // only a controller of gangs asks for these
      case ToMaster.WorkRate rate -> {
        heartbeats.lives(node.id, fx.nowNs());
        figures.worked(rate);
      }
      case ToMaster.PartsHeld told -> {
        if (state.sharded() && state.isNewest(told.generation())) {
          parts.told(state.group(), told.byRank());
        }
      }
      case ToMaster.StepTimes times -> {
        heartbeats.lives(node.id, fx.nowNs());
        stragglers.told(times, state.group(), fx);
        figures.timed(times);
      }
      case ToMaster.CheckpointCommitted committed -> {
        groupLife.checkpoints().committed(committed, fx);
        salvage.committed(committed, fx);
      }
      case ToMaster.Knocked told -> {
        heartbeats.lives(node.id, fx.nowNs());
        knocking.knocked(told, fx);
      }
      case ToMaster.Salvaged salvaged -> salvage.salvaged(salvaged, fx);
      case ToMaster.CheckpointsListed listed -> {
        listed.doubts().forEach(reason -> anomalies.doubt(reason, fx));
        groupLife.checkpointsListed(listed, fx);
      }
      case ToMaster.StorageUnchecked _ -> storageChecks.unchecked(node, fx);
      case ToMaster.StorageChecked checked -> {
        storageChecks.checked(checked, fx);
        if (!state.ending()) {
          groupLife.gatherSoon(fx);
        }
      }
      case ToMaster.StoreOpened opened -> groupLife.storeOpened(opened, fx);
      case ToMaster.RanksMissing told -> groupLife.ranksMissing(told, fx);
      case ToMaster.PeersTried told -> groupLife.peersTried(told, fx);
      case ToMaster.NodeTried told -> groupLife.nodeTried(told, fx);
      case ToMaster.TakeRange take -> {
        heartbeats.lives(node.id, fx.nowNs());
        groupLife.data().take(take, fx);
      }
      case ToMaster.DatasetRequest ask -> {
        heartbeats.lives(node.id, fx.nowNs());
        groupLife.data().asked(ask, fx);
      }
      case ToMaster.WorkerFinished finished -> groupLife.exits().finished(finished, fx);
      case ToMaster.Refused refused ->
          fx.note(
              "order.refused",
              "node %s refused a command: %s (generation %s, newest seen %s)"
                  .formatted(refused.node(), refused.what(), refused.generation(), refused.seen()));
      case ToMaster.FilesLost lost -> {
        fx.note("files.lost", "node %s: %s".formatted(lost.node(), lost.text()));
        if (lost.checkpoints()) {
          groupLife.checkpoints().deleted(fx);
        }
      }
      case ToMaster.GpusFailed report -> failedGpus.reported(node, report, fx);
      case ToMaster.GpusAssigned report -> devices.assigned(report);
      case ToMaster.TransportChosen chosen -> {
        heartbeats.lives(node.id, fx.nowNs());
        fx.note(
            new Observation(
                "transport.chosen",
                "node %s exchanges snapshots with node %s over %s: %s"
                    .formatted(node.id, chosen.peer(), chosen.transport(), chosen.reason()),
                Map.of(
                    "node",
                    node.id.name(),
                    "peer",
                    chosen.peer().name(),
                    "transport",
                    chosen.transport())));
      }
      case ToMaster.NoticesFailed _, ToMaster.GpusChecked _ ->
          heartbeats.lives(node.id, fx.nowNs());
      case ToMaster.NodesAtRisk report -> {
        heartbeats.lives(node.id, fx.nowNs());
        risks.warned(report.risks(), fx);
      }
      case ToMaster.Leaving leaving -> departures.wanted(node, leaving, fx);
      case ToMaster.OutputRead _, ToMaster.HostFigures _ -> {} // only shown to the user
      case ToMaster.Register _ -> throw new IllegalStateException("handled above");
    }
  }
}
