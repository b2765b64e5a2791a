package dev.muster.worker.host;

import dev.muster.collectives.shared.SharedMemoryGroups;
import dev.muster.os.ProcessUsage;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.NodeOutcome;
import dev.muster.protocol.run.RunFiles;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.worker.TrainerFactory;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.Reading;
import dev.muster.worker.gang.threads.AgentGangs;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Everything of one agent that touches the host: processes, their socket and pages, groups, the
 * warden. Performs {@link AgentAction}s and posts {@link AgentEvent}s.
 *
 * <p>{@link #perform} is called by one thread (the agent's actor) and never blocks; the sink is
 * called from several threads, also from within perform, so it must queue.
 */
public final class AgentRuntime implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(AgentRuntime.class);

  private final HostSettings settings;
  private final AgentClaim claim;
  private final Pages pages;
  private final OpenGroups groups;
  private final Checkpoints checkpoints;
  private final LocationTrace location;
  private final GroupStore store;
  private final WorkerProcesses workers;
  private final GroupEnds ends;
  private final GpuTiming gpuTiming;
  private final FileRepair repair;
  private final PreludeFile prelude;
  private final ScheduledExecutorService looks =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("agent-looks").factory());
  private final FaultTraps traps = new FaultTraps(looks, this::page, this::spring);
  private final CompletableFuture<Integer> done = new CompletableFuture<>();
  private volatile Runnable gpuCheck = () -> {};
  private volatile Consumer<AgentEvent> sink = e -> {};
  private volatile Consumer<ToAgent> orders = order -> {};
  private volatile Consumer<String> gpuMemory = uuid -> {};
  private volatile boolean exiting;
  private volatile NodeOutcome outcome;
  private ProbePort door; // null: nobody can knock here
  private AgentGangs gangs; // null: this agent hosts none
  private AgentEvent formerWorkers; // null unless the run is a named one
  private boolean closed;

  /**
   * Claims the node, sweeps what a former agent and killed runs left, listens for workers.
   *
   * @throws IOException another agent of this name lives, or the folders or the socket cannot be
   *     made (definite)
   */
  public AgentRuntime(HostSettings settings) throws IOException {
    this(settings, null);
  }

  /**
   * With workers that are threads of this JVM instead of processes: no warden, nothing outside to
   * guard them from.
   */
  public AgentRuntime(HostSettings settings, TrainerFactory embedded) throws IOException {
    this(settings, embedded, UnaryOperator.identity());
  }

  /**
   * @param around puts something between this and its launcher, for tests
   */
  AgentRuntime(HostSettings settings, TrainerFactory embedded, UnaryOperator<WorkerLauncher> around)
      throws IOException {
    this.settings = settings;
    var mode = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));
    Files.createDirectories(settings.shared(), mode);
    SharedFolder.requireOwn(settings.shared());
    Files.createDirectories(
        settings.folder().samples(), mode); // a run that was made on another host
    this.claim = AgentClaim.take(settings.folder(), settings.node(), settings.shared());
    Leftovers.sweep(settings.shared());
    KeptSnapshots.inUse(settings.shared(), System.getenv(KeptSnapshots.NOTE_VARIABLE));
    this.prelude = new PreludeFile(settings.shared(), settings.node());
    this.pages = new Pages(settings.shared());
    this.groups = new OpenGroups(settings.node(), settings.groups(), settings.shared());
    this.checkpoints = new Checkpoints(settings.node(), settings.shared(), settings.folder());
    this.location = new LocationTrace(settings.folder());
    Files.createDirectories(settings.folder().agents(), mode);
    this.workers =
        new WorkerProcesses(
            settings, pages, checkpoints, looks, e -> sink.accept(e), embedded, around);
    this.store =
        new GroupStore(
            settings.ranks() == null ? null : settings.ranks().address(), workers::rankOfProcess);
    var flights = new FlightLog(settings.folder().flights(settings.node()));
    this.ends = new GroupEnds(pages, groups, flights, checkpoints, looks, e -> sink.accept(e));
    this.gpuTiming =
        new GpuTiming(
            settings.node(), settings.shipped().python(), workers.socket(), this::anyRankSteps);
    this.repair = new FileRepair(settings, workers, checkpoints, e -> sink.accept(e));
  }

  /**
   * From now on other agents push snapshots to this one and fetch them; the transport is closed
   * with this.
   *
   * @return HOST:PORT, for the registration
   * @throws IOException cannot listen there
   */
  public String servePeers(BulkTransport transport, InetSocketAddress address) throws IOException {
    return checkpoints.serve(transport, address, settings.folder().run().name(), settings.node());
  }

  /** Before the start: lets a controller use this agent as a host of gangs. */
  void hostGangs(BulkTransport transport, InetSocketAddress reachedAt, Consumer<ToMaster> link) {
    gangs = new AgentGangs(transport, reachedAt, link, workers::tell);
    workers.passGangsTo(gangs::said);
    onOrder(order -> {
      if (order instanceof ToAgent.Gang gang) {
        gangs.ordered(gang);
      }
    });
  }

  /**
   * From now on other hosts can find out whether this one is there.
   *
   * @param at where they reach it
   * @return HOST:PORT, for the registration
   * @throws IOException this host does not have the address
   */
  String openDoor(InetAddress at) throws IOException {
    door = ProbePort.open(at);
    return door.address();
  }

  /**
   * Before the start: what is here of other runs is removed.
   *
   * @param run in which it differs from all others, whatever their names
   */
  void belongsTo(String run) throws IOException {
    checkpoints.belongTo(run);
  }

  /** Before the start: the job that the master is likely to name. */
  void expect(RunId run, Settings stored, NodeLine line) {
    int spread = Math.ceilDiv(stored.job().workers(), Math.max(1, stored.agents()));
    int usual = stored.ranksPerAgent() > 0 ? stored.ranksPerAgent() : spread;
    workers.expect(run, line.applyTo(stored.job()), line.ranks() > 0 ? line.ranks() : usual, "");
  }

  /** Before the start: this node reports its profile, or prepares by that of another node. */
  void shareProfiles(NodeLine line, Consumer<ToMaster> master) {
    var ranks = workers.profiled(line);
    var profiles = new NodeProfiles(settings.node(), settings.shared(), ranks, master);
    onOrder(ranks.copies()::observe);
    onOrder(profiles::observe);
  }

  Checkpoints checkpoints() {
    return checkpoints;
  }

  /** Before the start, in a named run: what this node's earlier agents have used is not reused. */
  void readFormerWorkers() throws IOException {
    formerWorkers = FormerWorkers.in(settings.folder(), settings.node());
  }

  /** Process of a worker that runs; 0: none does. */
  long pid(WorkerId worker) {
    return workers.pid(worker);
  }

  /** Of all workers that run. */
  Map<WorkerId, Long> pids() {
    return workers.pids();
  }

  /**
   * From now on events are posted; the first is {@link AgentEvent.Started}.
   *
   * @param actors is used only here and within {@link #perform}
   */
  void start(Consumer<AgentEvent> events, ActorSpawner actors) {
    workers.start(actors);
    sink =
        event -> {
          if (event instanceof AgentEvent.Said said) {
            checkpoints.histories().observe(said.message());
            if (said.message() instanceof FromWorker.Saved) {
              location.saved(checkpoints::storage);
            }
          }
          checkpoints.script().observe(event);
          events.accept(event);
          if (isWorkerFailure(event)) {
            gpuCheck.run();
          }
        };
    checkpoints.script().sayTo(line -> events.accept(new AgentEvent.FilesLost(line, false)));
    events.accept(new AgentEvent.Started());
    Optional.ofNullable(formerWorkers).ifPresent(events);
  }

  /** The action runs whenever a worker fails or the agent asks; it must return at once. */
  void checkGpusWith(Runnable action) {
    gpuCheck = action;
  }

  /** Shows a line to the user. Writes a file. */
  void note(String line) {
    workers.note("node " + settings.node() + ": " + line);
  }

  /** The reader takes a GPU's UUID, and must return at once. */
  void readGpuMemoryWith(Consumer<String> reader) {
    gpuMemory = reader;
  }

  /** Before the start: the observer sees each order before the agent, and must not block. */
  void onOrder(Consumer<ToAgent> observer) {
    orders = orders.andThen(observer);
  }

  void ordered(ToAgent order) {
    orders.accept(order);
  }

  private static boolean isWorkerFailure(AgentEvent event) {
    return event instanceof AgentEvent.WorkerEnded end && !end.exit().success()
        || event instanceof AgentEvent.Said said && said.message() instanceof FromWorker.Failed;
  }

  /**
   * Exit code for the agent's process, once {@link AgentAction.Exit} was performed and everything
   * is closed.
   */
  public CompletableFuture<Integer> done() {
    return done;
  }

  /**
   * @param action one of {@link AgentAction}
   */
  public void perform(Effects.Action action) {
    if (exiting) {
      return; // the core's timers go on until its actor ends
    }
    if (action instanceof AgentAction.LaunchProcess) {
      repair.beforeLaunch();
    } else if (action instanceof AgentAction.OpenGroup
        || action instanceof AgentAction.RevokeGroup
        || action instanceof AgentAction.RemoveGroup) {
      repair.sharedMemory();
    }
    checkpoints.histories().observe((AgentAction) action);
    checkpoints.script().observe((AgentAction) action);
    switch ((AgentAction) action) {
      case AgentAction.LaunchProcess a -> workers.launch(a);
      case AgentAction.Signal a -> workers.signal(a);
      case AgentAction.Tell a -> tell(a.worker(), a.message());
      case AgentAction.OpenGroup a -> groups.open(a.group(), a.span());
      case AgentAction.CallRoll a -> groups.callRoll(a.span());
      case AgentAction.RevokeGroup a -> ends.revoke(a);
      case AgentAction.RemoveGroup a -> groups.remove(a.group());
      case AgentAction.RenewLease a -> renew(a.deadlineNs());
      case AgentAction.Look a -> look(a);
      case AgentAction.ArmFaults a -> traps.arm(a.traps());
      case AgentAction.OpenStore a -> looks.execute(() -> store.open(a, sink));
      case AgentAction.CloseStore a -> looks.execute(() -> store.close(a.generation()));
      case AgentAction.LookAtStore a -> looks.execute(() -> store.look(a.generation(), sink));
      case AgentAction.CountWrites a -> looks.execute(() -> countWrites(a.worker()));
      case AgentAction.Persist a -> checkpoints.persist(a, sink);
      case AgentAction.CommitCheckpoint a -> checkpoints.commit(a, sink);
      case AgentAction.Salvage a -> checkpoints.salvage(a, sink);
      case AgentAction.StoreFallback a -> checkpoints.storeFallback(a, sink);
      case AgentAction.AbandonFallback _ -> checkpoints.abandonFallback();
      case AgentAction.HoldSnapshots a -> checkpoints.held().hold(a);
      case AgentAction.Push a -> checkpoints.push(a, sink);
      case AgentAction.FetchSnapshots a -> checkpoints.fetch(a.order(), sink);
      case AgentAction.TryPeers a -> ConnectivityProbe.begin(a, sink);
      case AgentAction.TimeGpus a -> gpuTiming.begin(a, sink);
      case AgentAction.TryNode a ->
          NodeHealthCheck.begin(settings.node(), a, checkpoints::addUp, sink);
      case AgentAction.ListCheckpoints a -> checkpoints.list(a.job(), sink);
      case AgentAction.ListStates a -> checkpoints.states(a, sink);
      case AgentAction.SweepCopies a -> checkpoints.sweepCopies(a.beforeGeneration());
      case AgentAction.SweepSnapshots a -> checkpoints.sweep(a.keep());
      case AgentAction.OfferPrelude a -> prelude.write(a.text());
      case AgentAction.Knock a -> ProbePort.knock(a, sink);
      case AgentAction.CheckGpus _ -> gpuCheck.run();
      case AgentAction.ReadGpuMemory a -> gpuMemory.accept(a.uuid());
      case AgentAction.ShowNote a -> looks.execute(() -> note(a.line()));
      case AgentAction.Exit a -> exit(a);
    }
  }

  private boolean anyRankSteps() {
    return workers.pids().keySet().stream()
        .flatMap(worker -> pages.read(worker).stream())
        .anyMatch(page -> page.stepInFlight() > 0 || page.appliedStep() > 0);
  }

  private void tell(WorkerId id, ToWorker message) {
    workers.tell(id, message instanceof ToWorker.Form form ? groups.complete(form) : message);
  }

  private void renew(long deadlineNs) {
    pages.lease(deadlineNs);
    workers.lease((deadlineNs - System.nanoTime()) / 1_000_000);
  }

  private void countWrites(WorkerId id) {
    long pid = workers.pid(id);
    if (pid != 0) {
      sink.accept(new AgentEvent.WritesCounted(id, ProcessUsage.writesWithDescendants(pid)));
    }
  }

  private void look(AgentAction.Look a) {
    if (a.purpose() == Reading.Purpose.BEAT) {
      looks.execute(workers::showWork);
    }
    if (a.purpose() == Reading.Purpose.HANG) {
      looks.execute(() ->
          sink.accept(
              new AgentEvent.Looked(
                  a.purpose(),
                  a.workers().stream()
                      .flatMap(w -> page(w).stream())
                      .map(workers::withProcess)
                      .toList(),
                  groups.arrivals(),
                  List.of(),
                  groups.standings()))); // reads /proc, which may take a while
    } else {
      sink.accept(
          new AgentEvent.Looked(
              a.purpose(),
              a.workers().stream().flatMap(w -> page(w).stream()).toList(),
              List.of(),
              a.purpose().counts() ? checkpoints.census() : List.of(),
              List.of()));
    }
  }

  private Optional<Reading> page(WorkerId id) {
    return pages.read(id);
  }

  private void spring(AgentAction.Trap trap) {
    sink.accept(
        new AgentEvent.FaultFired(trap.worker(), trap.rank(), trap.step(), System.nanoTime()));
    workers.signal(new AgentAction.Signal(trap.worker(), AgentAction.Signal.Kind.KILL));
  }

  private void exit(AgentAction.Exit a) {
    exiting = true;
    checkpoints.keep(a.keepsStates());
    LOG.atLevel(a.code() == 0 || a.outcome() != null ? Level.INFO : Level.WARN)
        .log("agent ends: code={} reason={}", a.code(), a.reason());
    Thread.ofPlatform()
        .name("agent-exit")
        .start(() -> {
          try {
            Optional.ofNullable(a.outcome()).ifPresent(this::record);
            secureLastSnapshot(a);
            close();
            done.complete(a.code());
          } catch (RuntimeException e) {
            LOG.error("agent did not end cleanly", e);
            done.complete(Math.max(1, a.code()));
          }
        });
  }

  private void secureLastSnapshot(AgentAction.Exit a) {
    boolean succeeded = a.code() == 0 || a.code() == ExitCode.IN_DOUBT;
    if (a.outcome() != null && a.outcome().runEnded() && !succeeded && !a.keepsStates()) {
      var last = new LastSnapshot(checkpoints, location, settings.folder(), settings.node());
      checkpoints.keep(last.secure(a.code() != ExitCode.DO_NOT_REQUEUE));
    }
  }

  private void record(NodeOutcome ended) {
    outcome = ended;
    try {
      RunFiles.write(settings.folder().outcome(settings.node()), ended);
    } catch (IOException e) {
      LOG.warn("cannot record how the run ended: cause={}", e.toString());
    }
  }

  /** Returns why this node has nothing more to do, once the agent is {@link #done}. */
  Optional<NodeOutcome> outcome() {
    return Optional.ofNullable(outcome);
  }

  /**
   * Kills what still runs, waits for it, removes what this agent made in the shared folder.
   * Idempotent.
   */
  @Override
  public synchronized void close() {
    if (closed) {
      return;
    }
    closed = true;
    repair.close();
    if (door != null) {
      door.close();
    }
    looks.shutdownNow();
    store.close();
    workers.stop();
    if (gangs != null) {
      gangs.close();
    }
    prelude.remove();
    checkpoints.close();
    groups.close();
    try {
      workers.close();
      claim.close();
      leaveShared();
    } catch (IOException e) {
      LOG.warn("cannot clean up: shared={}", settings.shared(), e);
    }
  }

  /**
   * The last agent of the run on this host takes the folder along; the socket of each is there
   * while it lives.
   */
  private void leaveShared() throws IOException {
    if (!Files.isDirectory(settings.shared()) || !Leftovers.sockets(settings.shared()).isEmpty()) {
      return;
    }
    SharedMemoryGroups.sweep(settings.shared());
    StaleRankFiles.removeIfUnowned(settings.shared());
    KeptSnapshots.unused(settings.shared());
    try {
      Files.deleteIfExists(settings.shared());
    } catch (DirectoryNotEmptyException inUse) {
      LOG.info(
          "the shared folder was not removed because another process has files in it: folder={}",
          settings.shared());
    }
  }
}
