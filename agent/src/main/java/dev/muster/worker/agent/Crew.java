package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentAction.Signal.Kind.KILL;
import static dev.muster.worker.agent.AgentAction.Signal.Kind.TERM;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.Generation;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.job.StopBudget;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.Retirement;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;

/**
 * The workers of this node, from order to exit notice. A {@linkplain StandInDuty stand-in} has a
 * process for only a part of that time.
 */
final class Crew {
  /** How long a process may outlive its socket, or its trainer's failure, before it is killed. */
  static final long LINGER_NS = 2_000_000_000L;

  /** A moment without room in shared memory must not use up the run's restarts. */
  static final long HINDERED_NS_MAX = 30_000_000_000L;

  private static final long HINDERED_PAUSE_NS = 500_000_000L;

  private final AgentSettings settings;
  private final MasterLink link;
  private final Devices devices;
  private final GpuHandover handover;
  private final NavigableMap<WorkerId, AgentAction.LaunchProcess> unstarted = new TreeMap<>();
  private final NavigableMap<WorkerId, LocalWorker> workers = new TreeMap<>();
  private final NavigableMap<WorkerId, Long> hinderedSinceNs = new TreeMap<>();
  private final Set<Integer> used = new TreeSet<>();
  private final Set<WorkerId> dismissed = new TreeSet<>();
  private final Map<WorkerId, String> asked =
      new TreeMap<>(); // to end within a grace period, and why
  private final Set<WorkerId> overdue = new TreeSet<>(); // killed at the end of that period
  private final Set<WorkerId> idle = new TreeSet<>(); // stand-ins without a process
  private final Set<WorkerId> endingItself = new TreeSet<>();
  private final LastWrites lastWrites = new LastWrites();
  private int askedBy = ToAgent.Shutdown.SIGTERM; // plain commands
  private Revision revision = Revision.NONE;

  Crew(AgentSettings settings, MasterLink link, Devices devices, GpuHandover handover) {
    this.settings = settings;
    this.link = link;
    this.devices = devices;
    this.handover = handover;
  }

  void launch(ToAgent.Launch order, Effects<AgentEvent> fx) {
    WorkerId id = order.worker();
    if (workers.containsKey(id)) {
      fx.note("worker.launched", "already runs: worker=" + id); // an order sent again
      return;
    }
    if (!id.node().equals(settings.node()) || used.contains(id.number())) {
      link.refuse(Generation.NONE, "launch of " + id + ": not a new worker of this node", fx);
      // A former master's journal may lack that it was started.
      link.tell(new ToMaster.WorkerExited(id, Generation.NONE, Exit.FENCED, 0, 0, ""), fx);
      return;
    }
    used.add(id.number());
    if (free() <= 0) {
      // Orders of several links met here. The master starts another worker when this one is late.
      link.refuse(
          Generation.NONE, "launch of " + id + ": no free slot: slots=" + settings.slots(), fx);
    } else if (link.terms().job().worker().hasStandIns()) {
      workers.put(id, LocalWorker.launched(id, null));
      idle.add(id);
      link.tell(new ToMaster.WorkerReady(id, 0, "", false, ""), fx);
    } else {
      start(id, null, job(order.firstWorldSize()), fx);
    }
  }

  /** Returns whether it is a stand-in whose process has yet to start. */
  boolean awaitsRank(WorkerId id) {
    return idle.contains(id) && workers.get(id).place() == null && !workers.get(id).lost();
  }

  boolean hasProcess(WorkerId id) {
    return workers.containsKey(id) && !idle.contains(id);
  }

  /** Starts the process of a stand-in. */
  void start(WorkerId id, ToAgent.Place place, Effects<AgentEvent> fx) {
    idle.remove(id);
    start(id, place, job(0), fx);
  }

  private void start(WorkerId id, ToAgent.Place place, JobSpec job, Effects<AgentEvent> fx) {
    workers.put(id, LocalWorker.launched(id, place));
    var gpus =
        devices.launched(
            id, place == null ? OptionalInt.empty() : OptionalInt.of(place.localRank()));
    unstarted.put(id, new AgentAction.LaunchProcess(id, place, link.terms().run(), job, gpus));
    launchAdmitted(fx);
  }

  /** The process of a stand-in has exited with 0. */
  void finished(ToMaster.WorkerFinished report, Effects<AgentEvent> fx) {
    var id = report.worker();
    fx.note("worker.ended", "worker=" + id + " pid=" + workers.get(id).pid() + " " + Exit.code(0));
    update(id, w -> LocalWorker.launched(id, w.place()).finished(report));
    idle.add(id);
    devices.ended(id);
    cancelSignals(id, fx);
    link.tell(report, fx);
  }

  private void cancelSignals(WorkerId id, Effects<AgentEvent> fx) {
    lastWrites.forget(id, fx);
    fx.cancel(due(AgentEvent.Timer.TERM, id).key());
    fx.cancel(due(AgentEvent.Timer.KILL, id).key());
  }

  /** Starts the processes that have no GPU to wait for. */
  void launchAdmitted(Effects<AgentEvent> fx) {
    for (var id : List.copyOf(unstarted.keySet())) {
      if (handover.admits(id, fx)) {
        fx.perform(unstarted.remove(id));
      }
    }
  }

  /** Returns whether the start is tried again later. */
  boolean postpone(AgentAction.LaunchProcess launch, String reason, Effects<AgentEvent> fx) {
    var id = launch.worker();
    if (find(id).filter(worker -> !worker.lost()).isEmpty() || wasAsked(id)) {
      return false;
    }
    if (hinderedSinceNs.putIfAbsent(id, fx.nowNs()) == null) {
      fx.note("worker.start-postponed", "worker=" + id + ": " + reason);
    }
    if (fx.nowNs() - hinderedSinceNs.get(id) >= HINDERED_NS_MAX) {
      return false;
    }
    unstarted.put(id, launch);
    var due = new AgentEvent.Due(AgentEvent.Timer.SHARED_MEMORY);
    fx.timer(due.key(), HINDERED_PAUSE_NS, due);
    return true;
  }

  private JobSpec job(int size) {
    var job = revision.applyTo(link.terms().job());

    return size == 0 ? job : job.resized(size, Math.min(size, job.minWorkers()), job.spares());
  }

  private long free() {
    return settings.slots() - workers.values().stream().filter(w -> !w.lost()).count();
  }

  void startFailed(WorkerId id, String reason, Effects<AgentEvent> fx) {
    LocalWorker worker = workers.remove(id);
    asked.remove(id);
    hinderedSinceNs.remove(id);
    devices.ended(id);
    if (worker != null) {
      neverRan(id, generationOf(worker), reason, fx);
    }
  }

  /** Exit code 127, as a shell says that it found no command. */
  private void neverRan(WorkerId id, Generation generation, String reason, Effects<AgentEvent> fx) {
    fx.note("worker.start-failed", "worker=" + id + ": " + reason);
    link.tell(new ToMaster.WorkerExited(id, generation, Exit.code(127), 0, 0, reason), fx);
  }

  /**
   * @param generation the group it was in
   * @param stopping the agent goes, and its workers with it
   * @return what was known of it; empty when it was not known
   */
  Optional<LocalWorker> ended(
      AgentEvent.WorkerEnded end, Generation generation, boolean stopping, Effects<AgentEvent> fx) {
    LocalWorker worker = workers.remove(end.worker());
    if (worker == null) {
      return Optional.empty();
    }
    hinderedSinceNs.remove(worker.id());
    dismissed.remove(worker.id());
    final String error =
        isRetired(worker, end.exit()) && !stopping
            ? Retirement.tagged(asked.get(worker.id()))
            : worker.error();
    asked.remove(worker.id());
    overdue.remove(worker.id());
    idle.remove(worker.id());
    endingItself.remove(worker.id());
    devices.ended(worker.id());
    cancelSignals(worker.id(), fx);
    long detectNs = worker.faultAtNs() == 0 ? 0 : Math.max(1, end.noticedNs() - worker.faultAtNs());
    var in = worker.place() == null ? generation : worker.place().generation();
    boolean endedHere = stopping || link.leaseExpired(fx);
    fx.note("worker.ended", "worker=" + worker.id() + " pid=" + worker.pid() + " " + end.exit());
    link.tell(
        new ToMaster.WorkerExited(
            worker.id(),
            in,
            stopping ? goneAlong(worker, end) : end.exit(),
            end.appliedStep(),
            detectNs,
            error,
            endedHere || end.exit().success() ? null : end.evidence()),
        fx);
    return Optional.of(worker);
  }

  /**
   * Returns whether a stand-in ends as this agent has asked it to, and not by an error of its own.
   */
  private boolean isRetired(LocalWorker worker, Exit exit) {
    boolean obeys = exit.success() || exit.terminated() || overdue.contains(worker.id());
    return link.terms().job().worker().hasStandIns() && wasAsked(worker.id()) && obeys;
  }

  /** One that goes because its agent goes has not failed, however it ends. */
  private static Exit goneAlong(LocalWorker worker, AgentEvent.WorkerEnded end) {
    boolean managed = worker.place() == null;
    return managed && worker.finished() == null ? Exit.FENCED : end.exit();
  }

  void kill(WorkerId id, long graceNs, String reason, Effects<AgentEvent> fx) {
    LocalWorker worker = workers.get(id);
    if (worker == null) {
      link.tell(
          new ToMaster.WorkerExited(id, Generation.NONE, Exit.signal(9), 0, 0, ""),
          fx); // told before, or it never ran
      return;
    }
    fx.note(
        "worker.killed", "worker=" + id + " graceMs=" + graceNs / 1_000_000 + " reason=" + reason);
    if (unstarted.remove(id) != null || idle.contains(id)) { // no exit notice will come
      idle.add(id);
      if (graceNs > 0) {
        asked.put(id, reason);
      }
      var finished = worker.finished();
      var exit = finished != null ? Exit.code(0) : Exit.signal(graceNs <= 0 ? 9 : askedBy);
      long step = finished != null ? finished.step() : 0;
      var end = new AgentEvent.WorkerEnded(id, exit, fx.nowNs(), step, ExitEvidence.NONE);
      fx.timer("unstarted:" + id, 0, end);
      update(id, LocalWorker::withLost);
    } else if (graceNs <= 0) {
      update(id, LocalWorker::withLost);
      fx.perform(new AgentAction.Signal(id, KILL));
    } else {
      if (worker.place() != null && worker.connected()) { // it may catch the signal to save
        var revoke = new ToWorker.Revoke(worker.place().generation().number(), reason);
        fx.perform(new AgentAction.Tell(id, revoke));
      }
      if (asked.putIfAbsent(id, reason)
          == null) { // a second signal would interrupt the script's handler
        fx.perform(
            worker.place() == null && !dismissed(id)
                ? new AgentAction.Signal(id, TERM)
                : new AgentAction.Signal(id, TERM, askedBy));
      }
      killIn(id, graceNs, fx);
    }
  }

  /** As {@link #kill}, but a process {@linkplain LastWrites that writes} gets more time. */
  void killAfterWrites(WorkerId id, long graceNs, String reason, Effects<AgentEvent> fx) {
    kill(id, graceNs, reason, fx);
    if (hasProcess(id)) {
      lastWrites.watch(id, graceNs, link.terms().job().graceNs(), fx);
    }
  }

  void writesCounted(AgentEvent.WritesCounted count, Effects<AgentEvent> fx) {
    lastWrites.counted(count, fx).ifPresent(ns -> armKill(count.worker(), ns, fx));
  }

  private void killIn(WorkerId id, long ns, Effects<AgentEvent> fx) {
    lastWrites.forget(id, fx);
    armKill(id, ns, fx);
  }

  private static void armKill(WorkerId id, long ns, Effects<AgentEvent> fx) {
    fx.timer(due(AgentEvent.Timer.KILL, id).key(), ns, due(AgentEvent.Timer.KILL, id));
  }

  /**
   * The script of this worker has been given the signal of a stop, and ends in its own way.
   *
   * @param stopping whether the workers have been told to end, so that its grace period begins
   */
  void endsItself(WorkerId id, boolean stopping, Effects<AgentEvent> fx) {
    if (find(id).filter(LocalWorker::usable).isPresent() && endingItself.add(id) && stopping) {
      fx.cancel(due(AgentEvent.Timer.TERM, id).key());
      killIn(id, StopBudget.scriptNs(link.terms().job()), fx);
    }
  }

  /** Whether it has been sent a signal, which it is given time to handle. */
  boolean wasAsked(WorkerId id) {
    return asked.containsKey(id);
  }

  boolean isEndingItself(WorkerId id) {
    return endingItself.contains(id);
  }

  /** Tells all managed workers that the run is being stopped by this signal. */
  void interrupt(int signal, Effects<AgentEvent> fx) {
    all().stream()
        .filter(LocalWorker::usable)
        .forEach(
            w -> fx.perform(new AgentAction.Tell(w.id(), new ToWorker.Interrupt(signal, false))));
  }

  /** What the user's launcher heard, which a script may have a handler for. */
  void askBy(int signal) {
    askedBy = signal;
  }

  /** Takes the revision for later launches, and ends the outdated workers within the grace. */
  void reload(ToAgent.Reload order, long graceNs, Effects<AgentEvent> fx) {
    revision = order.revision();
    String reason = "the run is reloaded";
    for (var id : order.outdated()) {
      find(id)
          .ifPresentOrElse(
              worker -> stop(worker, graceNs, reason, fx), () -> kill(id, 0, reason, fx));
    }
  }

  /** Ends all workers within the grace. */
  void stopAll(long graceNs, String reason, Effects<AgentEvent> fx) {
    all().forEach(worker -> stop(worker, graceNs, reason, fx));
  }

  /**
   * Asks a managed worker to leave, half of the grace later SIGTERM, at its end SIGKILL. Whoever
   * does not listen, as plain commands, gets SIGTERM at once. A script that is past its training,
   * or has its signal already, gets a script's whole grace period.
   */
  private void stop(LocalWorker worker, long graceNs, String reason, Effects<AgentEvent> fx) {
    boolean listens = worker.place() == null && worker.usable() && !dismissed(worker.id());
    if (graceNs > 0 && listens && isEndingItself(worker.id())) {
      fx.perform(new AgentAction.Tell(worker.id(), new ToWorker.Stop(reason)));
      killIn(worker.id(), StopBudget.scriptNs(link.terms().job()), fx);
    } else if (graceNs > 0 && dismissed(worker.id())) {
      kill(worker.id(), StopBudget.scriptNs(link.terms().job()), reason, fx);
    } else if (graceNs > 0 && listens) {
      fx.perform(new AgentAction.Tell(worker.id(), new ToWorker.Stop(reason)));
      fx.timer(
          due(AgentEvent.Timer.TERM, worker.id()).key(),
          graceNs / 2,
          due(AgentEvent.Timer.TERM, worker.id()));
      killIn(worker.id(), graceNs, fx);
    } else {
      kill(worker.id(), graceNs, reason, fx);
    }
  }

  /**
   * Members that have made the last step are told that the job is over, and go on with whatever
   * their script does behind it, as long as they live; the others are ended.
   */
  void dismissAll(long graceNs, String reason, Effects<AgentEvent> fx) {
    for (LocalWorker worker : all()) {
      if (worker.finished() == null || !worker.usable()) {
        if (!dismissed(worker.id())) {
          stop(worker, graceNs, reason, fx);
        }
      } else if (dismissed.add(worker.id())) {
        fx.perform(new AgentAction.Tell(worker.id(), new ToWorker.Stop(reason)));
      }
    }
  }

  /** Whether it is through, and what it still does is its own. */
  boolean dismissed(WorkerId id) {
    return dismissed.contains(id);
  }

  void signalDue(AgentEvent.Due due, Effects<AgentEvent> fx) {
    lastWrites.forget(due.worker(), fx);
    if (hasProcess(due.worker())) {
      if (due.timer() == AgentEvent.Timer.KILL && !workers.get(due.worker()).lost()) {
        overdue.add(due.worker());
      }
      fx.perform(
          new AgentAction.Signal(due.worker(), due.timer() == AgentEvent.Timer.TERM ? TERM : KILL));
    }
  }

  /** The process is of no use any more but may end by itself, which tells more than a SIGKILL. */
  void lose(WorkerId id, Effects<AgentEvent> fx) {
    update(id, LocalWorker::withLost);
    killIn(id, LINGER_NS, fx);
  }

  void update(WorkerId id, UnaryOperator<LocalWorker> change) {
    workers.computeIfPresent(id, (key, worker) -> change.apply(worker));
  }

  Optional<LocalWorker> find(WorkerId id) {
    return Optional.ofNullable(workers.get(id));
  }

  /** In order of their ids; a copy. */
  List<LocalWorker> all() {
    return new ArrayList<>(workers.values());
  }

  boolean isEmpty() {
    return workers.isEmpty();
  }

  static Generation generationOf(LocalWorker worker) {
    return worker.place() == null ? Generation.NONE : worker.place().generation();
  }

  private static AgentEvent.Due due(AgentEvent.Timer timer, WorkerId id) {
    return new AgentEvent.Due(timer, id);
  }
}
