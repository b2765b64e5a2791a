package dev.muster.worker.agent;

import dev.muster.collectives.flight.Diagnosis;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.protocol.run.NodeOutcome;
import dev.muster.worker.agent.AgentEvent.Timer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The node agent: runs one host's workers for a master, and ends them when it may no longer. Pure.
 *
 * <pre>
 *   link     down -> up (registers) -> welcomed (obeys, beats) -> down ...
 *   lease    starts with a welcome, renewed by acknowledged beats; when it ends all workers are killed
 *   group    none -> active -> revoking -> revoked -> active (next generation) ...
 *   agent    running -> leaving (operator's signal) -> stopping (order, or no answer) -> gone
 * </pre>
 *
 * <p>An order is obeyed only after the welcome of a master that is not older than the last one, and
 * only if its generation is not older than the newest obeyed; one that lets ranks run only under a
 * lease. A broken link alone changes nothing: the workers step on.
 */
public final class Agent implements Core<AgentEvent> {
  /**
   * How long a master may take to answer {@code Leaving}, beside the time in which a run that stops
   * has to end.
   */
  static final long LEAVE_NS = 5_000_000_000L;

  /** Until a worker that was asked to end is taken for the only one. */
  static final long ALONE_NS = 3_000_000_000L;

  private static final long DEFAULT_GRACE_NS = 5_000_000_000L;
  private static final int FAILED = 1;
  private static final int USAGE = 2;
  private static final int REQUEUE = 75;

  private final AgentSettings settings;
  private final MasterLink link;
  private final Crew crew;
  private final ProgressReports progress;
  private final HangWatch hangs;
  private final HeartbeatPace pace;
  private final CheckpointDuty checkpoints;
  private final CurrentGroup current;
  private final FaultDuty faults;
  private final RevokeDuty revoking;
  private final GpuDuty gpus;
  private final GpuHandover handover;
  private final CudaErrorExits cudaErrors;
  private final JoinDuty joining;
  private final RangeDuty ranges;
  private final StoreDuty store;
  private final StandInDuty standIns;
  private final ResumeDuty resumes;
  private final TimesDuty times;
  private final PreludeDuty preludes;
  private final HistoryDuty history;
  private final NoticeDuty notice;
  private final AnomalyDuty anomalies;
  private final Map<WorkerId, Integer> handledSignals = new TreeMap<>();
  private boolean sentHome; // by a master that needs nothing of this node's memory
  private boolean stopping;
  private int exitCode;
  private String exitReason = "";
  private NodeOutcome outcome; // null unless the run has ended, or its master rejects this node
  private boolean isUnsettled; // the master has not yet seen how the ranks end their scripts
  private NodeOutcome failureAfterLastStep; // null: no rank of this node has had one
  private boolean awaitsOutcome; // a rank of another node can still fail after its last step

  public Agent(AgentSettings settings) {
    this.settings = settings;
    this.link = new MasterLink(settings);
    var devices = new Devices();
    this.handover = new GpuHandover(link, devices, this::lives);
    this.crew = new Crew(settings, link, devices, handover);
    this.progress = new ProgressReports(settings.node(), link);
    this.hangs = new HangWatch(link, progress);
    this.pace = new HeartbeatPace(settings);
    this.checkpoints = new CheckpointDuty(settings.node(), link);
    this.current = new CurrentGroup(crew);
    this.faults = new FaultDuty(link, crew);
    var node = settings.node();
    this.standIns = new StandInDuty(link, crew, current, devices, hangs, faults, checkpoints);
    this.revoking = new RevokeDuty(node, link, crew, current, hangs, checkpoints, faults, standIns);
    this.gpus = new GpuDuty(node, link, crew, devices, revoking);
    this.cudaErrors = new CudaErrorExits(crew, this::ended);
    this.joining =
        new JoinDuty(
            node,
            link,
            crew,
            current,
            hangs,
            checkpoints,
            faults,
            revoking,
            devices,
            gpus,
            handover,
            standIns);
    this.ranges = new RangeDuty(current, link);
    this.store = new StoreDuty(settings.node(), link);

    this.resumes = new ResumeDuty(node, link);
    this.times = new TimesDuty(settings.node(), link);
    this.preludes = new PreludeDuty(settings.node(), link);
    this.history = new HistoryDuty(current);
    this.notice = new NoticeDuty(node, link);
    this.anomalies = new AnomalyDuty(link);
  }

  @Override
  public void on(AgentEvent event, Effects<AgentEvent> fx) {
    switch (event) {
      case AgentEvent.Started _ -> link.awaitMaster(fx);
      case AgentEvent.FormerWorkers e -> {
        history.numbersUsed(e.nextNumber());
        link.admit(e.newest());
      }
      case AgentEvent.RoundKnown e -> {
        history.roundKnown(e.round());
        link.awaitRound(fx);
      }
      case AgentEvent.LinkUp(var master) -> linkUp(master, fx);
      case AgentEvent.LinkRefused e -> stop(0, FAILED, "no link to the master: " + e.reason(), fx);
      case AgentEvent.LinkDown e -> linkDown(e.reason(), fx);
      case AgentEvent.Ordered e -> ordered(e.order(), fx);
      case AgentEvent.WorkerStarted e -> started(e, fx);
      case AgentEvent.StartFailed e -> startFailed(e, fx);
      case AgentEvent.StartHindered(var launch, var reason) -> {
        if (stopping || !crew.postpone(launch, reason, fx)) {
          startFailed(new AgentEvent.StartFailed(launch.worker(), reason), fx);
        }
      }
      case AgentEvent.WorkerEnded e when stopping -> ended(e, fx);
      case AgentEvent.WorkerEnded e -> cudaErrors.ended(unlessCutShort(e), fx);
      case AgentEvent.Connected e -> connected(e.worker(), fx);
      case AgentEvent.Said e -> said(e.worker(), e.message(), fx);
      case AgentEvent.Disconnected e -> disconnected(e, fx);
      case AgentEvent.Looked e -> looked(e, fx);
      case AgentEvent.GroupRevoked e -> revoking.revoked(e, fx);
      case AgentEvent.FlightRecorded e -> recorded(e, fx);
      case AgentEvent.ShardWritten e -> checkpoints.written(e, fx);
      case AgentEvent.SnapshotsArriving e -> joining.arriving(e, progress, fx);
      case AgentEvent.SnapshotsFetched e when resumes.awaits(e) -> resumes.fetched(e, fx);
      case AgentEvent.SnapshotsFetched e -> joining.fetched(e, fx);
      case AgentEvent.Salvaged e -> checkpoints.salvaged(e, fx);
      case AgentEvent.CheckpointCommitted e -> checkpoints.committed(e, fx);
      case AgentEvent.CheckpointsListed e -> checkpoints.listed(e, fx);
      case AgentEvent.StatesListed e -> resumes.listed(e, fx);
      case AgentEvent.StoreOpened e -> store.opened(e, fx);
      case AgentEvent.StoreLooked e -> store.looked(e, fx);
      case AgentEvent.WritesCounted e -> crew.writesCounted(e, fx);
      case AgentEvent.PeersTried(var trial, var unreached) ->
          link.tell(new ToMaster.PeersTried(settings.node(), trial, unreached), fx);
      case AgentEvent.GpusTimed(var told) -> gpus.timed(told, fx);
      case AgentEvent.NodeTried(var told) -> link.tell(told, fx);
      case AgentEvent.Knocked e ->
          link.tell(new ToMaster.Knocked(settings.node(), e.number(), e.answered()), fx);
      case AgentEvent.MemoryShort e ->
          link.tell(new ToMaster.MemoryShort(settings.node(), e.text()), fx);
      case AgentEvent.FilesLost e ->
          link.tell(new ToMaster.FilesLost(settings.node(), e.text(), e.checkpoints()), fx);
      case AgentEvent.GpusChecked e -> {
        gpus.checked(e, fx);
        cudaErrors.checked(gpus.ofJob(), fx);
      }
      case AgentEvent.GpuMemoryRead e -> {
        handover.read(e, fx);
        startAdmitted(fx);
      }
      case AgentEvent.FaultFired e -> faults.fired(e, fx);
      case AgentEvent.StopRequested e -> leave(e, fx);
      case AgentEvent.Due e -> due(e, fx);
    }
  }

  private boolean hasStandIns() {
    return link.terms().job().worker().hasStandIns();
  }

  private void connected(WorkerId worker, Effects<AgentEvent> fx) {
    crew.update(worker, LocalWorker::withConnected);
    crew.find(worker).ifPresent(rank -> standIns.tellInterval(rank, fx));
  }

  private boolean lives(WorkerId worker) {
    return crew.find(worker).filter(w -> !w.lost()).isPresent();
  }

  private void startAdmitted(Effects<AgentEvent> fx) {
    if (!stopping && !link.leaseExpired(fx)) {
      crew.launchAdmitted(fx);
      joining.joinAdmitted(fx);
    }
  }

  private void linkUp(String master, Effects<AgentEvent> fx) {
    link.up();
    pace.linkedTo(master);
    look(Reading.Purpose.REGISTER, fx); // the registration tells the last applied steps
  }

  private void linkDown(String reason, Effects<AgentEvent> fx) {
    fx.note(
        "link.down",
        "lost the connection to the master; workers continue until their lease expires: reason="
            + reason);
    link.down(fx);
    if (awaitsOutcome) {
      awaitsOutcome = false;
      exitIfDone(fx);
    }
  }

  private void ordered(ToAgent order, Effects<AgentEvent> fx) {
    if (order instanceof ToAgent.Welcome welcome) {
      welcomed(welcome, fx);
    } else if (order instanceof ToAgent.Rejected(var reason)) {
      outcome = new NodeOutcome(false, USAGE, reason);
      stop(0, USAGE, reason, fx);
    } else if (!link.welcomed()) {
      link.refuse(link.seen(), order.getClass().getSimpleName() + " before a welcome", fx);
    } else if (begins(order) && link.leaseExpired(fx)) {
      link.refuse(
          link.seen(),
          order.getClass().getSimpleName() + " after the lease ran out",
          fx); // late: read after a pause of this process
    } else {
      obey(order, fx);
      history.obeyed(order);
    }
  }

  /** Whether it lets ranks run; what ends them is obeyed at any time. */
  private static boolean begins(ToAgent order) {
    return order instanceof ToAgent.Launch
        || order instanceof ToAgent.Form
        || order instanceof ToAgent.OpenStore;
  }

  private void obey(ToAgent order, Effects<AgentEvent> fx) {
    switch (order) {
      case ToAgent.Welcome _, ToAgent.Rejected _ ->
          throw new IllegalStateException("the answer to a registration is no order to obey");
      case ToAgent.Elsewhere _, ToAgent.ReadOutput _, ToAgent.ReadStack _ -> {} // its link does
      case ToAgent.CheckStorage _ -> {} // StorageProbe answers it
      case ToAgent.ExpectRanks _ -> {} // NodeProfiles prepares for them
      case ToAgent.Gang _ -> {} // the gangs have a core of their own
      case ToAgent.Lease o -> {
        link.acknowledged(o, fx);
        revoking.overtaken(o.generation(), fx);
        startAdmitted(fx); // a wait may have ended just before this renewal
      }
      case ToAgent.Launch o -> launch(o, fx);
      case ToAgent.Form o -> {
        preludes.withdraw(fx);
        store.overtaken(o.group().generation(), fx);
        joining.form(o, fx);
      }
      case ToAgent.OfferPrelude o -> preludes.offer(o.text(), fx);
      case ToAgent.OthersProgress(var generation) ->
          group()
              .filter(g -> g.generation().equals(generation))
              .ifPresent(_ -> hangs.othersProgress(fx));
      case ToAgent.Reload o -> {
        preludes.withdraw(fx);
        crew.reload(o, graceNs(), fx);
      }
      case ToAgent.Revoke o -> revoking.revoke(o, fx);

      case ToAgent.Halt o -> revoking.halt(o, fx);
      case ToAgent.SaveLast o -> revoking.saveLast(o, fx);
      case ToAgent.SaveEvery o when hasStandIns() -> standIns.saveEvery(o, fx);
      case ToAgent.SaveEvery o -> checkpoints.saveEvery(o, fx);
      case ToAgent.Persist o -> checkpoints.persist(o, fx);
      case ToAgent.Copy o -> checkpoints.copy(o, fx);
      case ToAgent.HoldSnapshots o -> checkpoints.hold(o, fx);
      case ToAgent.Fetch o when hasStandIns() -> resumes.fetch(o, fx);
      case ToAgent.Fetch o -> joining.fetch(o, fx);
      case ToAgent.StateChosen o -> resumes.chosen(o, fx);
      case ToAgent.ResumeChosen o -> resumes.chosen(o, fx);
      case ToAgent.Lend o -> ranges.lend(o, fx);
      case ToAgent.DatasetReply o -> ranges.reply(o, fx);
      case ToAgent.Salvage o -> checkpoints.salvage(o, fx);
      case ToAgent.CommitCheckpoint o -> checkpoints.commit(o, fx);
      case ToAgent.ListCheckpoints _ -> checkpoints.list(fx);
      case ToAgent.OpenStore o -> store.open(o, fx);
      case ToAgent.CloseStore _ when stopping && standIns.isHalted() -> {} // it ends with the agent
      case ToAgent.CloseStore o -> store.close(o, fx);
      case ToAgent.TryPeers(var trial, var peers) -> {
        var others = peers.stream().filter(p -> !p.node().equals(settings.node())).toList();
        fx.perform(new AgentAction.TryPeers(trial, others));
      }
      case ToAgent.TimeGpus _ -> fx.perform(new AgentAction.TimeGpus(link.terms().job()));
      case ToAgent.TryNode o -> fx.perform(new AgentAction.TryNode(o.trial(), o.partner()));
      case ToAgent.Knock o -> {
        pace.probesOthers();
        fx.perform(new AgentAction.Knock(o.number(), o.door()));
      }
      case ToAgent.Interrupt o -> crew.interrupt(o.signal(), fx);
      case ToAgent.Kill o -> kill(o, fx);
      case ToAgent.BarGpus o -> gpus.bar(o.uuids(), fx);
      case ToAgent.DiscardStates _, ToAgent.RecordDoubts _ -> {} // the host records them
      case ToAgent.Shutdown o -> {
        sentHome = !o.keepsSnapshots();
        crew.askBy(o.signal());
        if (o.end() != null) {
          outcome = new NodeOutcome(true, o.end().exitCode(), o.reason());
          isUnsettled = !o.end().settled();
          awaitsOutcome = isUnsettled && !notice.given();
        }
        stop(o.graceNs(), 0, o.reason(), fx);
      }
    }
  }

  private void welcomed(ToAgent.Welcome welcome, Effects<AgentEvent> fx) {
    if (history.isSuperseded(welcome)) {
      link.refuse(Generation.NONE, "welcome of a master of an earlier round", fx);
    } else if (link.welcome(welcome, fx)) {
      fx.note(
          "link.welcome",
          "welcomed: incarnation="
              + welcome.masterIncarnation()
              + " leaseMs="
              + welcome.leaseNs() / 1_000_000);
      gpus.welcomed(fx);
      cudaErrors.checked(gpus.ofJob(), fx);
      anomalies.welcomed(fx);
      if (!stopping) {
        notice.repeat(fx);
      }
      crew.all().stream()
          .filter(w -> w.finished() != null)
          .forEach(w -> link.tell(w.finished(), fx));
      resumes.welcomed(fx);
      checkpoints.welcomed(fx);
      joining.repeatMilestones(fx);
      revoking.resynchronise(fx);
      hangs.reportAgain();
      times.repeatPlanned(fx);
      preludes.welcomed(fx);
      look(Reading.Purpose.BEAT, fx);
    }
  }

  private void launch(ToAgent.Launch order, Effects<AgentEvent> fx) {
    if (stopping) {
      link.refuse(link.seen(), "launch of " + order.worker() + ": the agent is stopping", fx);
    } else {
      crew.launch(order, fx);
    }
  }

  private void kill(ToAgent.Kill order, Effects<AgentEvent> fx) {
    crew.kill(order.worker(), order.graceNs(), order.reason(), fx);
    if (order.graceNs() <= 0) {
      revoking.lost(order.worker(), "killed, " + order.reason(), fx);
    }
  }

  /** The master shows the pid of a stand-in, whose process may never say anything. */
  private void started(AgentEvent.WorkerStarted event, Effects<AgentEvent> fx) {
    crew.update(event.worker(), w -> w.started(event.pid()));
    crew.find(event.worker())
        .filter(w -> w.place() != null)
        .ifPresent(w -> link.tell(new ToMaster.WorkerReady(w.id(), w.pid(), "", false, ""), fx));
  }

  private void startFailed(AgentEvent.StartFailed event, Effects<AgentEvent> fx) {
    crew.startFailed(event.worker(), event.reason(), fx);
    if (hasStandIns()) {
      revoking.lost(event.worker(), event.reason(), fx);
      revoking.answerIfKnown(fx);
    }
    exitIfDone(fx);
  }

  /** A command that exits with 0 after a signal to its whole node has not finished its work. */
  private AgentEvent.WorkerEnded unlessCutShort(AgentEvent.WorkerEnded end) {
    if (!notice.bySignal() || !hasStandIns() || !end.exit().success()) {
      return end;
    }
    var exit = Exit.signal(ToAgent.Shutdown.SIGTERM);
    return new AgentEvent.WorkerEnded(
        end.worker(), exit, end.noticedNs(), end.appliedStep(), end.evidence());
  }

  private void ended(AgentEvent.WorkerEnded end, Effects<AgentEvent> fx) {
    if (hasStandIns() && !stopping && standIns.finishes(end, fx)) {
      resumes.ended(end.worker());
      return;
    }
    var generation = current.generationOf(end.worker());
    crew.ended(end, generation, stopping, fx)
        .ifPresent(worker -> {
          resumes.ended(worker.id());
          if (worker.finished() == null) {
            revoking.lost(worker.id(), end.exit().toString(), fx);
          } else if (!end.exit().success()) {
            var text =
                "worker %s failed after the last step: %s".formatted(worker.id(), end.exit());
            failureAfterLastStep = new NodeOutcome(true, REQUEUE, text);
          }
          revoking.answerIfKnown(fx);
        });
    exitIfDone(fx);
  }

  private void said(WorkerId worker, FromWorker message, Effects<AgentEvent> fx) {
    history.said(message);
    switch (message) {
      case FromWorker.Hello _ ->
          fx.note("worker.protocol", "second hello ignored: worker=" + worker);
      case FromWorker.Ready m -> ready(worker, m, fx);
      case FromWorker.Joined m -> joining.passed(worker, m.generation(), Milestone.JOINED, -1, fx);
      case FromWorker.Restored m ->
          joining.passed(worker, m.generation(), Milestone.RESTORED, m.step(), fx);
      case FromWorker.Stepped m ->
          joining.passed(worker, m.generation(), Milestone.STEPPED, m.step(), fx);
      case FromWorker.LossNotFinite m ->
          link.tell(
              new ToMaster.LossNotFinite(
                  worker,
                  new Generation(m.generation()),
                  m.step(),
                  m.since(),
                  m.steps(),
                  m.total(),
                  m.loss()),
              fx);
      case FromWorker.Anomaly m -> anomalies.report(worker, m, fx);
      case FromWorker.Prelude m -> preludes.recorded(m, fx);
      case FromWorker.Planned m -> times.planned(m.steps(), fx);
      case FromWorker.Work(var tokens, var flops, var gpu) ->
          link.tell(new ToMaster.WorkRate(settings.node(), tokens, flops, gpu), fx);
      case FromWorker.Tuned m -> link.tell(new ToMaster.WorkerTuned(worker, m.text()), fx);
      case FromWorker.Parts _ when !isRankZero(worker) -> {} // only for this node's history
      case FromWorker.Parts m ->
          link.tell(
              new ToMaster.PartsHeld(settings.node(), new Generation(m.generation()), m.byRank()),
              fx);
      case FromWorker.Saved m -> {
        checkpoints.saved(worker, m, fx);
        revoking.saved(m, fx);
      }
      case FromWorker.TakeRange m -> ranges.take(worker, m, fx);
      case FromWorker.DatasetRequest m -> ranges.ask(worker, m, fx);
      case FromWorker.SaveFailed m -> checkpoints.saveFailed(worker, m, fx);
      case FromWorker.RestoreFailed m -> joining.restoreFailed(worker, m, fx);
      case FromWorker.FindState m -> resumes.find(worker, m, ranksOf(m.generation()), fx);
      case FromWorker.ChooseResume m -> resumes.choose(worker, m, fx);
      case FromWorker.Left m -> revoking.left(worker, m, fx);
      case FromWorker.Halted m -> revoking.halted(worker, m, fx);
      case FromWorker.Signalled m -> signalled(worker, m, fx);
      case FromWorker.Handling _ -> crew.endsItself(worker, stopping, fx);
      case FromWorker.LastSaved m -> revoking.lastSaved(worker, m, fx);
      case FromWorker.Failed m -> {
        crew.update(worker, w -> w.failed(m.error()));
        lost(worker, "trainer failed", fx);
      }
      case FromWorker.Finished m -> finished(worker, m, fx);
      case FromWorker.SavesFiles m -> {
        faults.passed(m.step());
        checkpoints.savesFiles(m, fx);
      }
      case FromWorker.Estimate m -> checkpoints.estimated(worker, m, fx);
      case FromWorker.Gang _ -> {} // the gangs have a core of their own
      case FromWorker.Reserve m when m.last() -> checkpoints.fallback().giveWay(fx);
      case FromWorker.Persist m when Boolean.TRUE.equals(m.last()) ->
          checkpoints.fallback().giveWay(fx);
      case FromWorker.Prepare _,
          FromWorker.Reserve _,
          FromWorker.Filled _,
          FromWorker.Persist _,
          FromWorker.Note _,
          FromWorker.Recall _ -> {} // the host does that, and says Saved
    }
  }

  private List<WorkerId> ranksOf(long generation) {
    return crew.all().stream()
        .filter(worker -> current.reportedGeneration(worker).number() == generation)
        .filter(worker -> crew.hasProcess(worker.id()))
        .map(LocalWorker::id)
        .toList();
  }

  private boolean isRankZero(WorkerId worker) {
    return current.get().member(worker).filter(member -> member.rank() == 0).isPresent();
  }

  private void ready(WorkerId id, FromWorker.Ready ready, Effects<AgentEvent> fx) {
    crew.find(id)
        .filter(w -> w.place() != null)
        .ifPresentOrElse(rank -> standIns.ready(rank, fx), () -> joinable(id, ready, fx));
  }

  private void joinable(WorkerId id, FromWorker.Ready ready, Effects<AgentEvent> fx) {
    String endpoint = ready.endpoint() == null ? "" : ready.endpoint();
    crew.update(id, w -> w.withReady(endpoint));
    checkpoints.ready(ready);
    revoking.ready(id, ready);
    crew.find(id)
        .map(
            w -> new ToMaster.WorkerReady(id, w.pid(), ready.unit(), ready.sharded(), w.endpoint()))
        .ifPresent(told -> link.tell(told, fx));
  }

  /** Whoever signals all processes of a job reaches its agents as well, and this one soon. */
  private void signalled(WorkerId id, FromWorker.Signalled m, Effects<AgentEvent> fx) {
    fx.note("worker.signalled", "worker=" + id + " signal=" + m.signal());
    if (Boolean.TRUE.equals(m.handled())) {
      handledSignals.put(id, m.signal());
    }
    var due = new AgentEvent.Due(Timer.ALONE, id);
    fx.timer(due.key(), ALONE_NS, due);
  }

  private void alone(WorkerId id, Effects<AgentEvent> fx) {
    Integer handled = handledSignals.remove(id);
    if (stopping || notice.given() || revoking.jobEnds() || crew.find(id).isEmpty()) {
      return;
    }
    if (handled == null) {
      kill(new ToAgent.Kill(id, 0, "it received a termination request"), fx);
    } else if (!crew.wasAsked(id)) {
      fx.perform(new AgentAction.Tell(id, new ToWorker.Interrupt(handled, true)));
    }
  }

  private void finished(WorkerId id, FromWorker.Finished m, Effects<AgentEvent> fx) {
    var report =
        new ToMaster.WorkerFinished(
            id,
            new Generation(m.generation()),
            m.step(),
            m.loss() == null ? Double.NaN : m.loss(),
            m.parametersDigest(),
            m.report());
    crew.update(id, w -> w.finished(report));
    link.tell(report, fx);
    revoking.halted(id, new FromWorker.Halted(m.generation(), m.step(), m.step(), false), fx);
  }

  /**
   * It can do no more for its group: the group ends now, the process is given a moment to tell how
   * it ends. A stand-in's group ends only with the exit, which the master has to see before those
   * of its peers.
   */
  private void lost(WorkerId id, String reason, Effects<AgentEvent> fx) {
    crew.find(id)
        .ifPresent(worker -> {
          crew.lose(id, fx);
          if (worker.finished() == null && !hasStandIns()) {
            revoking.lost(id, reason, fx);
          }
        });
  }

  /** A plain command may close it and go on, and so may a worker that is through. */
  private void disconnected(AgentEvent.Disconnected event, Effects<AgentEvent> fx) {
    boolean plain = crew.find(event.worker()).filter(w -> w.place() != null).isPresent();
    if (!plain && !crew.dismissed(event.worker())) {
      lost(event.worker(), "connection closed, " + event.reason(), fx);
    }
  }

  private Optional<LocalGroup> group() {
    return current.any();
  }

  private void look(Reading.Purpose purpose, Effects<AgentEvent> fx) {
    fx.perform(new AgentAction.Look(purpose, crew.all().stream().map(LocalWorker::id).toList()));
  }

  private void looked(AgentEvent.Looked event, Effects<AgentEvent> fx) {
    switch (event.purpose()) {
      case REGISTER ->
          link.register(reports(event.readings()), event.snapshots(), history.report(), fx);
      case BEAT -> beat(event.readings(), fx);
      case SNAPSHOTS -> revoking.counted(event.snapshots(), fx);
      case FETCHED -> joining.holds(event.snapshots(), fx);
      case HANG -> {
        group().flatMap(g -> hangs.looked(g, event, fx)).ifPresent(why -> revoking.end(why, fx));
        joining.restoring(fx);
      }
    }
  }

  /** For people: decides nothing. */
  private void recorded(AgentEvent.FlightRecorded event, Effects<AgentEvent> fx) {
    var diagnosis = Diagnosis.decide(HangWatch.GROUP, event.standings(), List.of(), fx.nowNs());
    if (diagnosis.cause() != Diagnosis.Cause.NONE) {
      fx.note("group.recorded", "generation=" + event.generation() + " " + diagnosis.text());
    }
    String evidence = evidence(diagnosis, event);
    if (!evidence.isEmpty()) {
      var generation = new Generation(event.generation());
      link.tell(new ToMaster.GroupDiagnosed(settings.node(), generation, evidence), fx);
    }
  }

  /** Who others wait for when a member dies is a consequence: only what explains an end is told. */
  private String evidence(Diagnosis diagnosis, AgentEvent.FlightRecorded event) {
    return switch (diagnosis.cause()) {
      case DIFFERENT_CALLS, DEADLOCK -> diagnosis.text();
      case NONE, DIED, NOT_ARRIVED, BEHIND, NOT_HEARD ->
          revoking.endedByMembers(event.generation()) ? event.reason() : "";
    };
  }

  private List<ToMaster.WorkerReport> reports(List<Reading> readings) {
    return crew.all().stream()
        .filter(w -> !w.lost())
        .map(w ->
            new ToMaster.WorkerReport(
                w.id(),
                w.pid(),
                w.ready() || hasStandIns(),
                current.reportedGeneration(w),
                current.appliedStep(w, readings),
                w.endpoint()))
        .toList();
  }

  private void beat(List<Reading> readings, Effects<AgentEvent> fx) {
    if (link.welcomed()) {
      link.beat(Digest.of(settings, link.nextSequence(), group(), readings), fx);
      group().ifPresent(group -> times.looked(group, readings, fx));
      var starting = crew.all().stream().filter(w -> !w.ready() && w.place() == null);
      progress.starting(starting.map(LocalWorker::id).toList(), readings, fx);
      revoking.looked(readings, progress, fx);
      var due = new AgentEvent.Due(Timer.BEAT);
      fx.timer(due.key(), pace.nextNs(link.terms(), group().orElse(LocalGroup.NONE)), due);
    }
  }

  private void due(AgentEvent.Due event, Effects<AgentEvent> fx) {
    switch (event.timer()) {
      case BEAT -> look(Reading.Purpose.BEAT, fx);
      case LEASE -> leaseDue(fx);
      case HANG -> group().ifPresent(g -> hangs.due(g, fx));
      case RECONNECT -> stop(0, REQUEUE, "no master for too long", fx);
      case LEAVE -> stop(graceNs(), 0, "the master did not answer", fx);
      case STORE -> store.due(fx);
      case LEFT -> revoking.leaversDue(fx);
      case FALLBACK -> checkpoints.fallback().due(fx);
      case ALONE -> alone(event.worker(), fx);
      case GPU_MEMORY -> {
        handover.due(fx);
        startAdmitted(fx);
      }
      case SHARED_MEMORY -> startAdmitted(fx);
      case CUDA_ERROR -> cudaErrors.due(fx);
      case TERM, KILL -> crew.signalDue(event, fx);
      case WRITES -> fx.perform(new AgentAction.CountWrites(event.worker()));
    }
  }

  private void leaseDue(Effects<AgentEvent> fx) {
    if (!link.leaseExpired(fx)) {
      link.armLease(fx);
      return;
    }
    fx.note(
        "lease.expired",
        "no master renewed the lease, killing all workers: workers=" + crew.all().size());
    crew.stopAll(0, "lease expired", fx);
    store.closeAny(fx);
    current
        .any()
        .ifPresent(g -> g.members().forEach(m -> revoking.lost(m.worker(), "lease expired", fx)));
  }

  private void leave(AgentEvent.StopRequested request, Effects<AgentEvent> fx) {
    fx.note("agent.leaving", "reason=" + request.reason());
    awaitsOutcome = false;
    if (stopping || !link.welcomed() && crew.isEmpty()) {
      stop(graceNs(), 0, request.reason(), fx);
    } else {
      notice.take(request, fx);
    }
  }

  private long graceNs() {
    return link.terms() == null ? DEFAULT_GRACE_NS : link.terms().job().graceNs();
  }

  private void stop(long graceNs, int code, String reason, Effects<AgentEvent> fx) {
    cudaErrors.releaseAll(fx);
    if (!stopping) {
      stopping = true;
      exitCode = code;
      exitReason = reason;
    }
    fx.cancel(Timer.LEAVE.name());
    if (graceNs == ToAgent.Shutdown.AS_LONG_AS_THEY_LIVE) {
      hangs.end(fx); // the rest of a script may take any length of time
      crew.dismissAll(graceNs(), reason, fx);
    } else {
      crew.stopAll(graceNs, reason, fx);
    }
    exitIfDone(fx);
  }

  private void exitIfDone(Effects<AgentEvent> fx) {
    if (stopping && crew.isEmpty() && !awaitsOutcome) {
      if (isUnsettled && failureAfterLastStep != null) {
        outcome = failureAfterLastStep;
        sentHome = false;
      }
      boolean rejected = outcome != null && !outcome.runEnded(); // the right line may follow
      boolean keepsStates = (link.terms() != null || rejected) && !sentHome;
      fx.perform(
          outcome == null
              ? new AgentAction.Exit(exitCode, exitReason, keepsStates, null)
              : new AgentAction.Exit(outcome.exitCode(), outcome.reason(), keepsStates, outcome));
    }
  }
}
