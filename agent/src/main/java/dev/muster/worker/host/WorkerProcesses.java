package dev.muster.worker.host;

import dev.muster.os.ProcessStat;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.Generation;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.job.TrainingChecks;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.state.snapshot.HostMemory;
import dev.muster.state.storage.MovedBytes;
import dev.muster.worker.TrainerFactory;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.Reading;
import dev.muster.worker.local.LocalConnection;
import dev.muster.worker.local.LocalServer;
import dev.muster.worker.preload.PreloadingLauncher;
import dev.muster.worker.preload.RankSpare;
import dev.muster.worker.preload.Spares;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.LowPriority;
import dev.muster.worker.process.MemoryCgroup;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WardenLink;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The worker processes of one agent. It prepares each start, spawns the {@link WorkerActor} that
 * owns the process, and routes orders and new connections to it.
 */
final class WorkerProcesses implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(WorkerProcesses.class);
  private static final int TOKEN_BYTES = 32;
  private static final long STOP_SECONDS = 10;
  private static final String ANY_STORE = "127.0.0.1:65535"; // of a rank that is never started
  private static final Path PRELOAD = Path.of("muster", "preload");

  /** A recovery does not wait for the disk. */
  private static final Executor RANK_LOG =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("rank-log").factory());

  private final HostSettings settings;
  private final Pages pages;
  private final Checkpoints checkpoints;
  private final ScheduledExecutorService looks;
  private final Consumer<AgentEvent> sink;
  private final WorkerEnvironment environment;
  private final WorkerLauncher launcher;
  private final Spares spares;
  private final ConsumersDoor consumers;
  private final ScriptAccess access;
  private final NodeMemory memory;
  private final StateDesk states;
  private final LocalServer server;
  private final Path socket;
  private final Map<WorkerId, WorkerProcess> running = new ConcurrentHashMap<>();
  private final Set<WorkerProcess> withActors = ConcurrentHashMap.newKeySet();
  private final Map<WorkerId, Integer> ranks = new ConcurrentHashMap<>();
  private final ExitInspector inspector;
  private final CommandAttempts attempts;
  private final SecureRandom random = new SecureRandom();
  private final StaleBytecode bytecode = new StaleBytecode();
  private volatile BiConsumer<WorkerId, FromWorker.Gang> gangs = (_, _) -> {};
  private Consumer<RankSpare> fork = _ -> {}; // without preload, no spare is ever born
  private ActorSpawner actors;
  private volatile ActorRef<ConsumersActor.Command> consumersActor; // null before the start
  private CompletableFuture<Void> previousStart = CompletableFuture.completedFuture(null);
  private long launches;

  /**
   * Listens for workers.
   *
   * @param looks runs the checks that may take a moment
   * @param embedded makes workers that are threads of this JVM; null: processes
   * @param around wraps the launcher, for tests
   * @throws IOException the socket cannot be made (definite)
   */
  WorkerProcesses(
      HostSettings settings,
      Pages pages,
      Checkpoints checkpoints,
      ScheduledExecutorService looks,
      Consumer<AgentEvent> sink,
      TrainerFactory embedded,
      UnaryOperator<WorkerLauncher> around)
      throws IOException {
    this.settings = settings;
    this.environment =
        new WorkerEnvironment(
            System.getenv(),
            settings.shipped().python(),
            Optional.ofNullable(settings.ranks()).flatMap(RankNetwork::networkInterface));
    this.pages = pages;
    this.checkpoints = checkpoints;
    this.looks = looks;
    this.sink = sink;
    this.socket = settings.shared().resolve(settings.node() + ".sock");
    this.attempts = new CommandAttempts(settings.folder().root());
    this.inspector = new ExitInspector(new MemoryCgroup(Path.of("/")), settings.shared());
    this.consumers =
        new ConsumersDoor(
            settings.node(),
            settings.folder().run().name(),
            socket,
            HexFormat.of().formatHex(randomBytes()),
            settings.folder().consumerPass(settings.node()));
    this.access =
        new ScriptAccess(settings.ranks(), settings.shared().resolve(settings.node() + ".key"));
    var preload = settings.folder().agents().resolve(settings.node() + ".preload");
    this.spares = new Spares(new SparesNode(), preload, Spares.DELAY_MS);
    this.memory =
        new NodeMemory(
            HostMemory.HERE::availableBytes, this::rankPids, spares::pids, this::memoryShort);
    this.states = new StateDesk(pages, checkpoints, memory, this::tell, sink);
    this.server = new LocalServer(socket, this::admit);
    this.launcher = around.apply(embedded == null ? processes() : threads(embedded));
  }

  private void memoryShort(AgentEvent.MemoryShort event) {
    spares.giveUp(event.text());
    states.copies().giveUp();
    sink.accept(event);
  }

  /** The listener gets the messages of the workers that are devices of gangs. */
  void passGangsTo(BiConsumer<WorkerId, FromWorker.Gang> listener) {
    gangs = listener;
  }

  /** Called once, by the thread that launches workers. */
  void start(ActorSpawner spawner) {
    actors = spawner;
    consumersActor = actors.spawn(ConsumersActor.of(consumers.welcome(), sink), "consumers");
  }

  private WorkerLauncher processes() throws IOException {
    Path agents = settings.folder().agents();
    var warden =
        new WardenLink(
            agents.resolve(settings.node() + ".lease.log"),
            agents.resolve(settings.node() + ".warden.log"));
    var processes = new ProcessLauncher(warden);
    var python = settings.shipped().python();
    var hook = python == null ? null : python.resolve(PRELOAD);
    if (hook == null || !Files.isDirectory(hook)) {
      return processes;
    }
    var places =
        new PreloadingLauncher.Places(
            hook,
            settings.shared().resolve(settings.node().toString()),
            agents.resolve(settings.node().toString()));
    var preloading = new PreloadingLauncher(processes, places, System.getenv(), this::note);
    fork = preloading::fork;
    return preloading;
  }

  /** Writes a line for the user to the log, the console and this node's notes. */
  void note(String line) {
    LOG.info("{}", line);
    settings.console().accept(line);
    try {
      Files.writeString(
          settings.folder().notes(settings.node()),
          line + "\n",
          StandardOpenOption.CREATE,
          StandardOpenOption.APPEND);
    } catch (IOException e) {
      LOG.info("a note is in this log only: cause={}", "" + e);
    }
  }

  private WorkerLauncher threads(TrainerFactory embedded) {
    return new ThreadLauncher(
        embedded, settings.groups(), id -> send(id, new WorkerActor.HangUp("ended by the agent")));
  }

  /**
   * The command that shows this node's output reads the file, because that command may get no
   * events.
   */
  private void ranked(WorkerId id, int rank, int localRank) {
    ranks.put(id, rank);
    var file = settings.folder().ranks(settings.node());
    var line = id + " " + rank + " " + localRank + "\n";
    RANK_LOG.execute(() -> {
      try {
        Files.writeString(file, line, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
      } catch (IOException e) {
        LOG.info("a worker's rank is not logged: cause={}", e.toString());
      }
    });
  }

  private String prefix(WorkerId worker) {
    Integer rank = ranks.get(worker);
    return "[" + (rank == null ? "-" : rank) + "/" + worker + "] ";
  }

  Path socket() {
    return socket;
  }

  /** Whether new workers would find no socket. */
  boolean socketDeleted() {
    return Files.notExists(socket);
  }

  /**
   * Recreates the files after shared memory was emptied. Connected workers keep their open and
   * mapped files.
   */
  void recreateSharedFiles() throws IOException {
    for (var worker : running.values()) {
      worker.unlessConnected(() -> pages.recreate(worker.id));
    }
    server.rebind();
  }

  /** Returns the log folders of the running workers. */
  List<Path> logFolders() {
    return running.keySet().stream().map(settings.folder()::logs).toList();
  }

  /** Sets how long the workers may continue without this agent. */
  void lease(long durationMs) {
    launcher.lease(durationMs);
  }

  void launch(AgentAction.LaunchProcess a) {
    WorkerId id = a.worker();
    var job = a.job();
    checkpoints.of(job);
    String token = HexFormat.of().formatHex(randomBytes());
    LaunchSpec spec;
    try {
      spec = spec(a, token);
    } catch (IOException e) {
      sink.accept(new AgentEvent.StartHindered(a, "cannot write the key or open the store: " + e));
      return;
    }
    try {
      pages.create(id);
    } catch (IOException e) {
      sink.accept(
          new AgentEvent.StartHindered(
              a, "cannot make control page: file=" + pages.file(id) + " cause=" + e));
      return;
    }
    var worker =
        new WorkerProcess(a, spec, welcome(a), token, inspector.oomKills(System.nanoTime()));
    if (a.place() != null) {
      worker.buffers.expect(a.place().rank());
      ranked(id, a.place().rank(), a.place().localRank());
      checkpoints.nameByPlace(id, a.place().localRank());
    }
    var name = "worker-" + id.number() + "-" + launches++;
    worker.actor = actors.spawn(WorkerActor.of(worker, launcher, new Node()), name);
    running.put(id, worker);
    withActors.add(worker);
    var _ = worker.stopped.thenRun(() -> withActors.remove(worker));
    if (job.worker().ownGroups() && job.spares() > 0) {
      memory.watch(looks);
    }
    var previous = previousStart; // ranks start in order; the first records the imports
    previousStart = worker.handedOver;
    Runnable start = () -> previous.thenRun(() -> worker.actor.tell(new WorkerActor.Start()));
    if (job.worker().ownGroups()) {
      spares.runsScript();
      bytecode.removeBefore(spec, start);
    } else if (a.place() != null && !ElasticCommand.isInterpreter(spec.command().getFirst())) {
      attempts.start(
          a.place(),
          inspector.resumable(),
          line -> sink.accept(new AgentEvent.Said(id, new FromWorker.Tuned(line))),
          start);
    } else if (a.place() != null) {
      bytecode.removeBefore(spec, start);
    } else {
      start.run();
    }
  }

  /**
   * Prepares for the workers of this job, before the master orders them.
   *
   * @param ranks on this node; a wrong guess only wastes the preparation
   * @param imports the import profile of another node; empty: none
   */
  void expect(RunId run, JobSpec job, int ranks, String imports) {
    var place =
        job.worker().managed()
            ? null
            : new ToAgent.Place(
                Generation.NONE.next(), 0, job.workers(), 0, ranks, 0, 1, 0, ANY_STORE);
    var first =
        new AgentAction.LaunchProcess(
            new WorkerId(settings.node(), 0), place, run, job, Optional.empty());
    try {
      launcher.expect(spec(first, HexFormat.of().formatHex(new byte[TOKEN_BYTES])), imports);
    } catch (IOException e) {
      LOG.info("nothing is prepared for the workers: cause={}", e.toString());
    }
  }

  /** Returns these workers as a profile sees them, on a node with this command line. */
  NodeProfiles.Ranks profiled(NodeLine line) {
    return new NodeProfiles.Ranks() {
      @Override
      public int count() {
        return rankPids().size();
      }

      @Override
      public ExpectedCopies copies() {
        return states.copies();
      }

      @Override
      public String imports() {
        return launcher.imports();
      }

      @Override
      public void expect(ToAgent.Welcome welcome, int count, String imports) {
        WorkerProcesses.this.expect(welcome.run(), line.applyTo(welcome.job()), count, imports);
      }
    };
  }

  private LaunchSpec spec(AgentAction.LaunchProcess a, String token) throws IOException {
    var id = a.worker();
    var job = a.job();
    var logs = settings.folder().logs(id);
    var variables =
        job.worker().managed() || a.place() == null
            ? environment.managed(a.run(), id, socket, token, job)
            : environment.plain(a.run(), id, socket, token, a.place(), logs, job);
    variables.putAll(access.variables(job.worker()));
    WorkerEnvironment.addLoggerHooks(variables, job);
    var python = settings.shipped().python();
    if (python != null && a.place() != null && ScriptStart.hooksFrameworks(job.worker())) {
      var run = settings.folder().root();
      WorkerEnvironment.addFrameworkHooks(variables, python.resolve(PRELOAD), run, job);
    }
    a.gpus()
        .ifPresent(sound -> variables.putAll(WorkerEnvironment.onlyGpus(sound, a.place(), job)));
    var command = settings.shipped().command(WorkerEnvironment.command(job.worker(), a.place()));
    if (job.worker().ownGroups()) {
      command = ElasticCommand.launched(command).orElse(command);
      access.hashSeed().ifPresent(seed -> environment.fixHashSeed(variables, seed));
      variables.put("TORCHELASTIC_ERROR_FILE", WorkerEnvironment.errorFile(logs).toString());
      double savingSeconds = Math.max(0, job.stopWithinNs() - job.graceNs()) / 1e9;
      variables.put("MUSTER_FALLBACK_HOOKS", savingSeconds + ":" + settings.folder().root());
    }
    boolean script = !job.worker().managed() || job.worker().ownGroups();
    boolean preload = script && ScriptStart.of(job.worker()).preloads();
    var shownAs = settings.console() == HostSettings.NO_CONSOLE ? "" : id.toString();
    return new LaunchSpec(shownAs, command, variables, logs, script, job.graceNs(), preload);
  }

  private byte[] randomBytes() {
    byte[] bytes = new byte[TOKEN_BYTES];
    random.nextBytes(bytes);
    return bytes;
  }

  private ToWorker.Welcome welcome(AgentAction.LaunchProcess a) {
    return new ToWorker.Welcome(
        LocalMessage.VERSION,
        a.run().name(),
        pages.file(a.worker()).toString(),
        settings.shared().toString(),
        settings.folder().samples(a.worker()).toString(),
        a.job().seed(),
        a.job().steps(),
        a.job().worker().sharedBytesPerRank(),
        a.job().worker().settings(),
        checkpoints.snapshots(),
        checkpoints.storage(),
        a.job().data().leased() ? ToWorker.Welcome.LEASED : ToWorker.Welcome.STEP,
        a.job().data().leased() ? a.job().data().rangeSize() : null,
        settings.ranks() == null ? null : settings.ranks().address().getHostAddress(),
        settings.ranks() == null ? null : settings.ranks().key(),
        a.job().worker().gpus() == JobSpec.Gpus.OFF ? null : a.job().worker().gpus().word(),
        settings.ranks() == null || settings.ranks().identity() == null
            ? null
            : settings.ranks().identity().toString(),
        checks(a.job()));
  }

  private Map<String, String> checks(JobSpec job) {
    var checks = new TreeMap<>(job.checks().toMap());
    checks.put(TrainingChecks.HANG_FLOOR, Double.toString(job.hang().floorNs() / 1e9));
    checks.put("memory-every", Integer.toString(job.checkpoint().memoryEvery()));
    checks.put("persist-ns", Long.toString(job.checkpoint().persistNs()));
    checks.put("working-folder", Path.of("").toAbsolutePath().toString());
    checkpoints.notes().ifPresent(_ -> checks.put("stores-notes", "true"));
    return checks;
  }

  /** A kill does not wait in the mailbox, so it also ends the process of an actor that is busy. */
  void signal(AgentAction.Signal signal) {
    long pid = pid(signal.worker());
    if (pid != 0 && signal.kind() != AgentAction.Signal.Kind.TERM) {
      launcher.kill(pid);
    } else {
      send(signal.worker(), new WorkerActor.Signal(signal));
    }
  }

  /** A worker that is told of its group is known by its rank from then on. */
  void tell(WorkerId id, ToWorker message) {
    spares.sent(id, message);
    if (message instanceof ToWorker.Form form) {
      ranked(id, form.rank(), form.localRank());
    }
    if (id.consumer()) {
      consumersActor.tell(new ConsumersActor.Tell(id, message));
    } else if (!send(id, new WorkerActor.Tell(message))) {
      LOG.info("message not delivered, the worker has ended: worker={} message={}", id, message);
    }
  }

  private boolean send(WorkerId id, WorkerActor.Command command) {
    var worker = running.get(id);
    if (worker != null) {
      worker.actor.tell(command);
    }
    return worker != null;
  }

  /**
   * Writes into the control pages the signs of progress that the workers cannot see themselves. One
   * thread.
   */
  void showWork() {
    running.forEach((id, worker) ->
        pages.use(
            id,
            page -> {
              page.agentBytes(MovedBytes.total());
              long pid = worker.pid;
              boolean neverStarts = worker.plain && page.nextReportNs() == 0; // it is ready at once
              if (pid != 0 && !neverStarts) {
                worker.work.look(page, pid, System.nanoTime());
              }
            }));
  }

  /** Returns the reading with the kernel's facts about the worker's process. */
  Reading withProcess(Reading page) {
    var worker = running.get(page.worker());
    return worker == null ? page : worker.stalls.examine(page, System.nanoTime(), this::askKernel);
  }

  private Reading askKernel(Reading page) {
    long pid = pid(page.worker());
    boolean stopped = pid != 0 && ProcessStat.of(pid).map(ProcessStat::stopped).orElse(false);
    return page.withProcess(pid == 0 ? 0 : ProcessStat.starvedNs(pid), stopped);
  }

  /** Returns the worker's process id, or 0 if it is not running. */
  long pid(WorkerId id) {
    var worker = running.get(id);
    return worker == null ? 0 : worker.pid;
  }

  /** Returns the process id of each running worker. */
  Map<WorkerId, Long> pids() {
    var pids = new TreeMap<WorkerId, Long>();
    running.keySet().forEach(id -> pids.put(id, pid(id)));
    pids.values().removeIf(pid -> pid == 0);
    return pids;
  }

  private List<Long> rankPids() {
    var pids = pids();
    pids.keySet().retainAll(ranks.keySet());
    return List.copyOf(pids.values());
  }

  /** Returns the rank of the worker that is this process, or that has started it. */
  OptionalInt rankOfProcess(int pid) {
    long group = ProcessStat.of(pid).map(ProcessStat::group).orElse(0L);
    return running.entrySet().stream()
        .filter(e -> group != 0 && (e.getValue().pid == group || e.getValue().pid == pid))
        .map(e -> ranks.get(e.getKey()))
        .filter(Objects::nonNull)
        .mapToInt(Integer::intValue)
        .findFirst();
  }

  /** Kills the processes that still run, and waits for their exit. */
  void stop() {
    spares.close();
    launcher.close();
    var left = List.copyOf(withActors);
    left.forEach(worker -> worker.actor.tell(new WorkerActor.Close()));
    var stops = left.stream().map(worker -> worker.stopped).toArray(CompletableFuture[]::new);
    CompletableFuture.allOf(stops).completeOnTimeout(null, STOP_SECONDS, TimeUnit.SECONDS).join();
    states.close();
  }

  /** Removes the socket and the control pages, after {@link #stop}. */
  @Override
  public void close() throws IOException {
    server.close();
    access.close();
    running.values().forEach(worker -> worker.buffers.remove());
    for (WorkerId id : List.copyOf(running.keySet())) {
      pages.remove(id);
    }
  }

  /** Lets in the workers that this agent started, and the consumers of its datasets. */
  private void admit(WorkerId id, FromWorker.Hello hello, LocalConnection connection)
      throws LocalServer.RefusedException {
    var worker = running.get(id);
    if (consumersActor != null && consumers.admits(id, hello)) {
      consumersActor.tell(new ConsumersActor.Connected(id, connection));
    } else if (worker != null && worker.hasToken(hello.token())) {
      worker.offer(connection);
    } else {
      throw new LocalServer.RefusedException(
          "unknown worker or wrong token: worker=" + id + " pid=" + hello.pid());
    }
  }

  private final class SparesNode implements Spares.Node {
    @Override
    public void start(LaunchSpec spec, WorkerLauncher.Listener listener) {
      launcher.start(spec, listener);
    }

    @Override
    public void fork(RankSpare spare) {
      memory.watch(looks);
      fork.accept(spare);
    }

    @Override
    public Runnable lower(long pid) {
      return new LowPriority(pid)::end;
    }

    @Override
    public void training(boolean steps) {
      launcher.training(steps);
    }

    @Override
    public long freeBytes() {
      return memory.forSnapshots(false);
    }

    @Override
    public void note(String line) {
      WorkerProcesses.this.note(line);
    }
  }

  /** The services that the workers of this node share. */
  private final class Node implements WorkerActor.Node {
    @Override
    public void post(AgentEvent event) {
      sink.accept(event);
    }

    @Override
    public void start(WorkerId id, LaunchSpec spec, WorkerLauncher.Listener listener) {
      spares.start(id, spec, listener);
    }

    @Override
    public void started(WorkerId id, long pid) {
      try {
        pages.remember(id, pid);
      } catch (IOException e) {
        LOG.warn("cannot note the process of a worker: worker={} pid={}", id, pid, e);
      }
      spares.started(id, pid);
    }

    @Override
    public void heard(WorkerId id, FromWorker message) {
      if (message instanceof FromWorker.Gang gang) {
        gangs.accept(id, gang);
      } else if (!states.takes(id, message)) {
        spares.received(id, message);
        sink.accept(new AgentEvent.Said(id, message));
      }
    }

    @Override
    public void print(WorkerId id, String line) {
      settings.console().accept(prefix(id) + line);
    }

    @Override
    public Path page(WorkerId id) {
      return pages.file(id);
    }

    @Override
    public ExitEvidence evidence(long oomKillsAtLaunch) {
      var logs = running.values().stream().filter(w -> w.plain).map(w -> w.spec.logs()).toList();
      return inspector.inspect(oomKillsAtLaunch, logs, System.nanoTime());
    }

    @Override
    public long release(WorkerId id) {
      try {
        return pages.remove(id);
      } catch (IOException e) {
        LOG.warn("cannot remove control page: worker={}", id, e);
        return 0;
      } finally {
        states.ended(id);
        spares.ended(id);
        running.remove(id); // last: until then close sees the worker, and removes its page
      }
    }

    @Override
    public void exited(WorkerId id) {
      try {
        pages.forget(id);
      } catch (IOException e) {
        LOG.warn("cannot forget the process of a worker: worker={}", id, e);
      }
    }
  }
}
