package dev.muster.worker.host;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.Generation;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.job.TrainingChecks;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.worker.TrainerFactory;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.Reading;
import dev.muster.worker.checkpoint.snapshot.HostMemory;
import dev.muster.worker.checkpoint.storage.MovedBytes;
import dev.muster.worker.local.LocalServer;
import dev.muster.worker.os.ProcessStat;
import dev.muster.worker.os.ProcessUsage;
import dev.muster.worker.preload.PreloadingLauncher;
import dev.muster.worker.process.DeathWatch;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.LowPriority;
import dev.muster.worker.process.MemoryCgroup;
import dev.muster.worker.process.OutputFollower;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WardenLink;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The worker processes of one agent: their start and end, their socket, and what is said through
 * it. Posts {@link AgentEvent}s from several threads.
 */
final class WorkerProcesses implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(WorkerProcesses.class);
  private static final int TOKEN_BYTES = 32;
  private static final long LAST_WORDS_MS = 500;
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
  private final OutputFollower output;
  private final WorkerLauncher launcher;
  private final SparePriority priority;
  private final ConsumersDoor consumers;
  private final ScriptAccess access;
  private final NodeMemory memory;
  private final StateDesk states;
  private final LocalServer server;
  private final Path socket;
  private final Map<WorkerId, Running> running = new ConcurrentHashMap<>();
  private final Map<WorkerId, Integer> ranks = new ConcurrentHashMap<>();
  private final ExitInspector inspector = new ExitInspector(new MemoryCgroup(Path.of("/")));
  private final SecureRandom random = new SecureRandom();
  private final StaleBytecode bytecode = new StaleBytecode();

  /** One worker process. The pid is 0 until it runs; a signal that comes earlier is kept. */
  private static final class Running {
    final ToWorker.Welcome welcome;
    final String token;
    long pid;
    AgentAction.Signal pending;
    boolean connected;
    boolean ending; // one end is enough, the early one or the exit notice
    Watch watch;
    StallProbe stalls;
    UnreportedWork work;
    DeepSpeedBuffers buffers;
    Runnable end; // what to tell once its connection is read to the end
    Path logs; // where its last words are
    long oomKillsAtLaunch;
    boolean plain; // a command, which tells steps at most
    boolean unchanged; // a script behind the launcher, which may fail outside of its training
    boolean speaks; // it has said hello, and not been dismissed: it tells its errors itself

    Running(ToWorker.Welcome welcome, String token) {
      this.welcome = welcome;
      this.token = token;
    }
  }

  /**
   * Listens for workers.
   *
   * @param looks for what may take a moment
   * @param embedded makes workers that are threads of this JVM; null: processes
   * @param around puts something between this and its launcher, for tests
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
    this.consumers =
        new ConsumersDoor(
            settings.node(),
            settings.folder().run().name(),
            socket,
            HexFormat.of().formatHex(randomBytes()),
            settings.folder().consumerPass(settings.node()));
    this.access =
        new ScriptAccess(settings.ranks(), settings.shared().resolve(settings.node() + ".key"));
    this.memory =
        new NodeMemory(
            HostMemory.HERE::availableBytes, () -> pidsOf(true), () -> pidsOf(false), sink);
    this.states = new StateDesk(pages, checkpoints, memory, this::tell, sink);
    this.server = new LocalServer(socket, new WorkersDoor());
    this.output =
        new OutputFollower((name, line) -> settings.console().accept(prefix(name) + line));
    this.launcher = around.apply(embedded == null ? processes() : threads(embedded));
    this.priority = new SparePriority(pid -> new LowPriority(pid)::end, launcher::training);
    memory.endsStandbysBy(launcher::giveUpStandbys);
  }

  private WorkerLauncher processes() throws IOException {
    Path agents = settings.folder().agents();
    var warden =
        new WardenLink(
            agents.resolve(settings.node() + ".lease.log"),
            agents.resolve(settings.node() + ".warden.log"));
    var processes = new ProcessLauncher(output, warden);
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
    return new PreloadingLauncher(processes, places, System.getenv(), this::note, memory);
  }

  /** For whoever looks at the run, and at this agent. */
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
        embedded, settings.groups(), id -> server.hangUp(id, "ended by the agent"));
  }

  /** The command that shows this node's output reads the file, because it may have no events. */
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

  private String prefix(String worker) {
    Integer rank = ranks.get(WorkerId.parse(worker));
    return "[" + (rank == null ? "-" : rank) + "/" + worker + "] ";
  }

  /** Whether new workers would find no socket. */
  boolean socketDeleted() {
    return Files.notExists(socket);
  }

  /** After shared memory was emptied. Connected workers keep what they have open and mapped. */
  void recreateSharedFiles() throws IOException {
    for (var worker : running.entrySet()) {
      synchronized (worker.getValue()) {
        if (!worker.getValue().connected) {
          pages.recreate(worker.getKey());
        }
      }
    }
    server.rebind();
  }

  /** Of the workers that run. */
  List<Path> logFolders() {
    return running.keySet().stream().map(settings.folder()::logs).toList();
  }

  /** How long the workers may go on without this agent. */
  void lease(long durationMs) {
    launcher.lease(durationMs);
  }

  void launch(AgentAction.LaunchProcess a) {
    WorkerId id = a.worker();
    var job = a.job();
    checkpoints.of(job);
    String token = HexFormat.of().formatHex(randomBytes());
    Running worker = new Running(welcome(a), token);
    worker.watch = new Watch(id, worker);
    worker.stalls = new StallProbe(job.hang().floorNs());
    worker.work =
        new UnreportedWork(
            job.startTimeoutNs(),
            System.nanoTime(),
            ProcessUsage::of,
            ProcessUsage::withDescendants);
    LaunchSpec spec;
    try {
      spec = spec(a, token);
    } catch (IOException e) {
      sink.accept(new AgentEvent.StartFailed(id, "cannot write the key or open the store: " + e));
      return;
    }
    try {
      pages.create(id);
    } catch (IOException e) {
      sink.accept(
          new AgentEvent.StartFailed(
              id, "cannot make control page: file=" + pages.file(id) + " cause=" + e));
      return;
    }
    worker.buffers = new DeepSpeedBuffers(spec.environment());
    running.put(id, worker);
    if (a.place() != null) {
      worker.buffers.expect(a.place().rank());
      ranked(id, a.place().rank(), a.place().localRank());
      checkpoints.nameByPlace(id, a.place().localRank());
    }
    worker.logs = settings.folder().logs(id);
    worker.oomKillsAtLaunch = inspector.oomKills(System.nanoTime());
    worker.plain = !job.worker().managed();
    worker.unchanged = ElasticCommand.isLaunched(spec.command());
    if (job.worker().ownGroups() && job.spares() > 0) {
      memory.watch(looks);
    }
    if (job.worker().ownGroups()) {
      priority.runsScript();
      bytecode.removeBefore(spec, () -> launcher.start(spec, worker.watch));
    } else {
      launcher.start(spec, worker.watch);
    }
  }

  /**
   * Workers of this job will be ordered.
   *
   * @param ranks on this node; a wrong guess only wastes what was prepared
   */
  void expect(RunId run, JobSpec job, int ranks) {
    var place =
        job.worker().managed()
            ? null
            : new ToAgent.Place(
                Generation.NONE.next(), 0, job.workers(), 0, ranks, 0, 1, 0, ANY_STORE);
    var first =
        new AgentAction.LaunchProcess(
            new WorkerId(settings.node(), 0), place, run, job, Optional.empty());
    try {
      launcher.expect(spec(first, HexFormat.of().formatHex(new byte[TOKEN_BYTES])));
    } catch (IOException e) {
      LOG.info("nothing is prepared for the workers: cause={}", e.toString());
    }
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
    checks.put("paces-commands", "true");
    checks.put("working-folder", Path.of("").toAbsolutePath().toString());
    checkpoints.notes().ifPresent(_ -> checks.put("stores-notes", "true"));
    return checks;
  }

  void signal(AgentAction.Signal signal) {
    Running worker = running.get(signal.worker());
    if (worker == null) {
      return;
    }
    synchronized (worker) {
      if (worker.pid == 0) {
        worker.pending = signal;
        launcher.hurry();
      } else if (signal.kind() == AgentAction.Signal.Kind.TERM) {
        launcher.ask(worker.pid, signal.by());
      } else {
        launcher.kill(worker.pid);
      }
    }
  }

  /** A worker that is told of its group is known by its rank from then on. */
  void tell(WorkerId id, ToWorker message) {
    priority.sent(id, message);
    if (message instanceof ToWorker.Form form) {
      ranked(id, form.rank(), form.localRank());
    }
    Running process = running.get(id);
    if (message instanceof ToWorker.Form form && process != null) {
      process.buffers.expect(form);
    }
    if (message instanceof ToWorker.Stop && process != null) {
      synchronized (process) {
        process.speaks = false;
      }
    }
    if (!server.send(id, message)) {
      LOG.info(
          "message not delivered, the worker is not connected: worker={} message={}", id, message);
    }
  }

  /** Writes the signs of progress into the pages that their workers cannot see. One thread. */
  void showWork() {
    running.forEach((id, worker) ->
        pages.use(
            id,
            page -> {
              page.agentBytes(MovedBytes.total());
              long pid = pidOf(worker);
              boolean neverStarts = worker.plain && page.nextReportNs() == 0; // it is ready at once
              if (pid != 0 && !neverStarts) {
                worker.work.look(page, pid, System.nanoTime());
              }
            }));
  }

  /** With what the operating system knows of it. */
  Reading withProcess(Reading page) {
    Running worker = running.get(page.worker());
    return worker == null ? page : worker.stalls.examine(page, System.nanoTime(), this::askKernel);
  }

  private Reading askKernel(Reading page) {
    long pid = pid(page.worker());
    boolean stopped = pid != 0 && ProcessStat.of(pid).map(ProcessStat::stopped).orElse(false);
    return page.withProcess(pid == 0 ? 0 : ProcessStat.starvedNs(pid), stopped);
  }

  /** Of a process that runs; 0: none does. */
  long pid(WorkerId id) {
    Running worker = running.get(id);
    return worker == null ? 0 : pidOf(worker);
  }

  /** Those that run, and their processes. */
  Map<WorkerId, Long> pids() {
    var pids = new TreeMap<WorkerId, Long>();
    running.keySet().forEach(id -> pids.put(id, pid(id)));
    pids.values().removeIf(pid -> pid == 0);
    return pids;
  }

  private List<Long> pidsOf(boolean ranked) {
    var pids = pids();
    pids.keySet().removeIf(id -> ranks.containsKey(id) != ranked);
    return List.copyOf(pids.values());
  }

  private static long pidOf(Running worker) {
    synchronized (worker) {
      return worker.pid;
    }
  }

  /** Of a worker, or of a process that one has started. */
  OptionalInt rankOfProcess(int pid) {
    long group = ProcessStat.of(pid).map(ProcessStat::group).orElse(0L);
    return running.entrySet().stream()
        .filter(e -> group != 0 && (pidOf(e.getValue()) == group || pidOf(e.getValue()) == pid))
        .map(e -> ranks.get(e.getKey()))
        .filter(Objects::nonNull)
        .mapToInt(Integer::intValue)
        .findFirst();
  }

  /** Kills what still runs and waits for it. */
  void stop() {
    launcher.close();
    states.close();
    output.close();
  }

  /** Once all is stopped: removes the socket and the pages. */
  @Override
  public void close() throws IOException {
    server.close();
    access.close();
    running.values().forEach(worker -> worker.buffers.remove());
    for (WorkerId id : List.copyOf(running.keySet())) {
      pages.remove(id);
    }
  }

  /** Its life sign, should it give one, is in its page by now. */
  private void watchForDeath(WorkerId id) {
    Running worker = running.get(id);
    if (worker != null) {
      DeathWatch.start(pages.file(id), pidOf(worker), worker.watch);
    }
  }

  /** Once, whoever comes first. */
  private static void tellEnd(Running worker) {
    Runnable end;
    synchronized (worker) {
      end = worker.end;
      worker.end = null;
    }
    if (end != null) {
      end.run();
    }
  }

  /** What becomes of one process. */
  private final class Watch implements WorkerLauncher.Listener, DeathWatch.Listener {
    private final WorkerId id;
    private final Running worker;

    Watch(WorkerId id, Running worker) {
      this.id = id;
      this.worker = worker;
    }

    @Override
    public void started(long pid) {
      AgentAction.Signal pending;
      synchronized (worker) {
        worker.pid = pid;
        pending = worker.pending;
      }
      try {
        pages.remember(id, pid);
      } catch (IOException e) {
        LOG.warn("cannot note the process of a worker: worker={} pid={}", id, pid, e);
      }
      priority.started(id, pid);
      sink.accept(new AgentEvent.WorkerStarted(id, pid));
      if (pending != null) {
        signal(pending);
      }
    }

    @Override
    public void startFailed(String reason) {
      forget();
      sink.accept(new AgentEvent.StartFailed(id, reason));
    }

    /** Its last words (finished, failed) may still be in the socket: they come first. */
    @Override
    public void ended(Exit exit, long noticedNs) {
      try {
        pages.forget(id);
      } catch (IOException e) {
        LOG.warn("cannot forget the process of a worker: worker={}", id, e);
      }
      end(exit, noticedNs);
    }

    /**
     * The kernel closes its socket only after its memory is gone; what its step thread said is in
     * it already, and nobody else there says anything.
     */
    @Override
    public void dying(Exit exit, long noticedNs) {
      end(exit, noticedNs);
      server.hearOut(id);
    }

    private void end(Exit exit, long noticedNs) {
      Runnable end =
          () -> {
            var evidence = exit.success() ? ExitEvidence.NONE : evidence();
            long applied = forget();
            tellLastWords(exit);
            sink.accept(new AgentEvent.WorkerEnded(id, exit, noticedNs, applied, evidence));
          };
      synchronized (worker) {
        if (worker.ending) {
          return;
        }
        worker.ending = true;
        if (worker.connected) {
          worker.end = end;
          later(worker);
          return;
        }
      }
      end.run();
    }

    private ExitEvidence evidence() {
      var logs =
          running.values().stream()
              .filter(w -> w.plain)
              .map(w -> w.logs)
              .filter(Objects::nonNull)
              .toList();
      return inspector.inspect(worker.oomKillsAtLaunch, logs, System.nanoTime());
    }

    private void tellLastWords(Exit exit) {
      boolean mute = worker.plain || worker.unchanged && !exit.equals(Exit.FENCED);
      var words =
          worker.speaks && !mute
              ? LastWords.ofGpu(worker.logs, exit)
              : LastWords.of(worker.logs, exit);
      if (!words.isEmpty()) {
        sink.accept(new AgentEvent.Said(id, new FromWorker.Failed(0, -1, words)));
      }
    }

    /** Should somebody else hold the socket open, the end is told without them. */
    private void later(Running of) {
      try {
        looks.schedule(() -> tellEnd(of), LAST_WORDS_MS, TimeUnit.MILLISECONDS);
      } catch (RejectedExecutionException closing) {
        LOG.debug("shutting down, the exit of a worker is not reported: worker={}", id);
      }
    }

    private long forget() {
      try {
        return pages.remove(id);
      } catch (IOException e) {
        LOG.warn("cannot remove control page: worker={}", id, e);
        return 0;
      } finally {
        worker.buffers.remove();
        states.ended(id);
        priority.ended(id);
        running.remove(id); // last: whoever closes takes the folder along, and looks here before
      }
    }
  }

  /** Lets in the workers that this agent started. */
  private final class WorkersDoor implements LocalServer.Door {
    @Override
    public ToWorker.Welcome admit(WorkerId id, FromWorker.Hello hello)
        throws LocalServer.RefusedException {
      if (consumers.admits(id, hello)) {
        return consumers.welcome();
      }
      Running worker = running.get(id);
      if (worker == null
          || !MessageDigest.isEqual(
              worker.token.getBytes(StandardCharsets.UTF_8),
              String.valueOf(hello.token()).getBytes(StandardCharsets.UTF_8))) {
        throw new LocalServer.RefusedException(
            "unknown worker or wrong token: worker=" + id + " pid=" + hello.pid());
      }
      return worker.welcome;
    }

    @Override
    public void connected(WorkerId worker) {
      if (worker.consumer()) {
        return;
      }
      Running process = running.get(worker);
      if (process != null) {
        synchronized (process) {
          process.connected = true;
          process.speaks = true;
        }
      }
      sink.accept(new AgentEvent.Connected(worker));
    }

    @Override
    public void said(WorkerId worker, FromWorker message) {
      if (worker.consumer() && !(message instanceof FromWorker.DatasetRequest)) {
        LOG.warn("ignored, a consumer takes ranges only: consumer={} message={}", worker, message);
        return;
      }
      if (states.takes(worker, message)) {
        return;
      }
      if (message instanceof FromWorker.Ready) {
        watchForDeath(worker);
      }
      priority.received(message);
      sink.accept(new AgentEvent.Said(worker, message));
    }

    @Override
    public void disconnected(WorkerId worker, String reason) {
      if (worker.consumer()) {
        sink.accept(new AgentEvent.Said(worker, ConsumersDoor.left()));
        return;
      }
      sink.accept(new AgentEvent.Disconnected(worker, reason));
      Running process = running.get(worker);
      if (process != null) {
        synchronized (process) {
          process.connected = false;
        }
        tellEnd(process);
      }
    }
  }
}
