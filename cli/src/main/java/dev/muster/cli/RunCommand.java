package dev.muster.cli;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;

import dev.muster.cli.check.PlannedJob;
import dev.muster.cli.console.Header;
import dev.muster.cli.console.Screen;
import dev.muster.cli.container.HealthFlags;
import dev.muster.cli.process.AttemptFolders;
import dev.muster.cli.process.FolderPlace;
import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.cli.process.JoinedPlace;
import dev.muster.cli.process.NodeSupervisor;
import dev.muster.cli.process.RunPlace;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.cli.process.ServiceCommands;
import dev.muster.cli.process.SupervisorConsole;
import dev.muster.cli.rendezvous.JobIdentity;
import dev.muster.cli.scheduler.Allocation;
import dev.muster.cli.ssh.SshFlags;
import dev.muster.cli.torchrun.RendezvousEndpoint;
import dev.muster.cli.torchrun.TorchrunFlags;
import dev.muster.master.JoinLine;
import dev.muster.master.scheduler.SchedulerDesk;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.wire.Secret;
import dev.muster.trainer.ReferenceTrainers;
import dev.muster.worker.link.OwnAddress;
import dev.muster.worker.preload.Preload;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster run}. */
@Command(
    name = "run",
    description = {
      "Begin, join or resume a run that survives failures.",
      "Without COMMAND, trains the built-in GPT. Everything from the first non-flag argument on is"
          + " COMMAND, which gets RANK, LOCAL_RANK and WORLD_SIZE in its environment."
    },
    footer = {
      "Examples (the same line again resumes the run):",
      "  muster run --name llama --nproc-per-node 8 --elastic train.py --lr 0.1",
      "  muster run --name demo --fail rank=2@step=50  # the built-in GPT; kills rank 2 at step 50",
      "  muster run --name java --class my.Trainer     # a Java trainer",
      "",
      "On several nodes, type the same line on each, or let Muster start it over ssh:",
      "  muster run --name llama --checkpoints /shared/llama --nnodes 2:4 --elastic train.py",
      "  muster run --name llama --checkpoints /shared/llama --hosts a,b --elastic train.py",
      "",
      "With the line of torchrun, accelerate launch or deepspeed:",
      "  muster run --name llama deepspeed --num_gpus 2 train.py",
      "  muster run --name llama accelerate launch --config_file accelerate.yaml train.py",
      "",
      "Ctrl-C stops the run at the next step; a second Ctrl-C kills it.",
      "Exit codes: 0 success, 1 training failed, 2 usage or configuration error, 75 requeue the"
          + " job, 93 do not requeue, 94 completed but in doubt, 128+n ended by signal n."
    })
final class RunCommand implements Callable<Integer> {
  private static final String HIDDEN_TOKEN = "--token TOKEN";
  private static final String CHECKPOINTS = "muster.checkpoint.folder";

  @Mixin private HelpOption help;
  @Mixin private NameFlags name = new NameFlags();
  @Mixin private JobFlags flags = new JobFlags();
  @Mixin private TorchrunFlags torchrun = new TorchrunFlags();
  @Mixin private ClassFlags ofClass = new ClassFlags();
  @Mixin private AutoFlag auto = new AutoFlag();
  @Mixin private HealthFlags health = new HealthFlags();
  @Mixin private JobInputs inputs = new JobInputs();
  @Mixin private Branch branch = new Branch();
  @Mixin private SshFlags ssh = new SshFlags();
  @Spec private CommandSpec spec;

  @Option(
      names = "--config",
      paramLabel = "FILE",
      description = "Job configuration file (HOCON). Flags override it.")
  private Path config;

  @Option(
      names = "--run-dir",
      paramLabel = "DIR",
      description =
          "Run folder to create, or to resume if it has this job. Default: runs/<run-id>.")
  private Path runDir;

  @Option(
      names = "--resume",
      paramLabel = "RUN",
      description =
          "Resume a run, by its name or folder, that failed, was stopped or lost its master. Add"
              + " --nnodes and --nproc-per-node to change the world size.")
  private String resume;

  @Option(
      names = "--agents",
      paramLabel = "N",
      description =
          "Number of node agents to start on this host. 0: wait for agents from other"
              + " hosts. Default: 1.")
  private Integer agents;

  @Option(
      names = "--apart",
      description =
          "Treat each agent as a separate host: ranks of different agents communicate"
              + " over TCP instead of shared memory.")
  private boolean apart;

  @Option(
      names = "--service-restarts",
      paramLabel = "N",
      description =
          "Maximum number of restarts of the master, or of an agent, within five"
              + " minutes. 0: no restarts, and losing the master ends the run with exit code"
              + " 75. Default: 3.")
  private int serviceRestarts = 3;

  @Option(
      names = "--listen",
      paramLabel = "HOST:PORT",
      converter = HostPort.Converter.class,
      description = "Address at which agents join. Default: 127.0.0.1:0 (any free port).")
  private HostPort listen;

  @Parameters(
      arity = "0..*",
      paramLabel = "COMMAND",
      description = "Program and arguments that each rank runs.")
  private List<String> command = List.of();

  private final Screen screen = Screen.standard();
  private final RunsDirectory runs = RunsDirectory.standard();
  private List<String> heldArguments; // null unless the line resumes a run without a name
  private RecordedLine recorded; // null unless --resume has found a run with a --name

  @Override
  public Integer call() throws Exception {
    if (torchrun.completionShell().isPresent()) {
      return CompletionCommand.print(torchrun.completionShell().get(), spec.commandLine().getOut());
    }
    if (ssh.given()) {
      return ssh.launch(command, screen);
    }
    health.serve();
    var named = named();
    if (named.isPresent()) {
      var run = namedRun(name.counted(named.get(), runs.path()), named.get().allocation());
      return run.run(
          flags.data(),
          folder -> {
            health.joined(folder);
            auto.reasonsOfNamedRun(run.job()).forEach(screen::line);
            BuiltInGpus.noteOn(run.job()).ifPresent(screen::line);
            auto.fly(folder, run.job(), screen::line);
          });
    }
    torchrun.token(Tokens.given() != null);
    var meeting = torchrun.meeting();
    if (meeting.isPresent() && !meeting.get().first()) {
      health.ready();
      return join(meeting.get());
    }
    if (resume == null && runDir != null && Files.exists(new RunFolder(runDir).job())) {
      return repeat(new RunFolder(runDir));
    }
    return resume == null ? start() : resume();
  }

  /**
   * Returns the run whose nodes meet at its checkpoint location, or nothing for a run that lives in
   * its folder. The name that Muster has generated for such a run stands for that folder.
   */
  private Optional<NameFlags.Named> named() throws IOException {
    if (resume != null && !name.has("--name")) {
      RecordedLine.find(runs.pathOf(resume), torchrun.nodeRank()).ifPresent(this::continueWith);
    }
    if (branch.isGiven()) {
      name.requireOne(
          System.getenv(), torchrun.severalNodes(), "" + runs.fresh(Instant.now()).getFileName());
    }
    var named = name.named(System.getenv(), torchrun.severalNodes());
    if (named.isEmpty() || !name.has("--name")) {
      return named;
    }
    var folder = new RunFolder(runDir == null ? runs.path().resolve(named.get().name()) : runDir);
    if (!Files.exists(folder.job()) || !folder.root().endsWith(named.get().name())) {
      return named;
    }
    if (branch.isGiven()) {
      throw UserError.usage("the run %s exists; --from needs a new --name".formatted(folder.run()));
    }
    runDir = folder.root();
    return Optional.empty();
  }

  private void continueWith(RecordedLine line) {
    if (config != null || runDir != null && !new RunFolder(runDir).root().equals(line.home())) {
      throw keepsItsFiles(line.job());
    }
    recorded = line;
    name.resume(line.run().name());
    runDir = line.home();
    listen = listen == null ? line.node().listen() : listen;
  }

  private static UserError keepsItsFiles(Path job) {
    return UserError.usage(
        "a resumed run keeps its folder and configuration: file="
            + job
            + "; omit --config and --run-dir, or start a new run without --resume");
  }

  /** Returns what {@link #call} would do on this node. */
  PlannedJob plan() throws IOException {
    if (ssh.given()) {
      throw UserError.usage(
          "muster check looks at one node: run it on each host, without the list of hosts");
    }
    var named = named();
    if (named.isPresent()) {
      return RunRequirements.ofNamed(
          namedRun(named.get().name(), named.get().allocation()), flags.data());
    }
    torchrun.token(Tokens.given() != null);
    var meeting = torchrun.meeting();
    var job = resume == null ? job() : Resizing.job(runs.findWithMaster(resume), overrides());
    var root = runDir == null ? runs.fresh(Instant.now()) : runDir;
    boolean joins = meeting.isPresent() && !meeting.get().first();
    return joins || resume != null || Files.exists(new RunFolder(root).job())
        ? RunRequirements.ofExistingRun(job, meeting.isPresent())
        : RunRequirements.ofFirstNode(job, root, address(job), flags.data(), meeting.isPresent());
  }

  /** Takes part in a run whose master is on its first node. */
  private int join(RendezvousEndpoint meeting) throws IOException, InterruptedException {
    var job = job();
    Preflight.programThere(job);
    var line = NodeLine.of(job.settings(), overrides().keySet());
    var master = new HostPort(meeting.host(), meeting.port()).text();
    var agent = JavaCommand.joiningAgent(master, line.ranks() + job.spec().spares());
    // Nodes are ranked by their names.
    var node = meeting.rank() == null ? OwnAddress.name() : "n" + meeting.rank();
    var place = new JoinedPlace(new NodeId(node), line, agent);
    return supervise(place, job, new SupervisorConsole(screen), Interrupts.install());
  }

  /** A scheduler that requeues a job runs the line that made this folder again. */
  private int repeat(RunFolder folder) throws IOException, InterruptedException {
    StoppedRun.Unnamed.completeRewind(folder, screen::line);
    holdArguments(folder);
    var job = job();
    if (!Resizing.describes(job, folder)) {
      var stored = JobIdentity.of(JobFile.started(folder).spec());
      throw UserError.usage(
          "run folder exists, and has a different job: file=%s; choose another name, or continue"
                  .formatted(folder.job())
              + " that run with --resume"
              + JobIdentity.difference(stored, JobIdentity.of(job.spec())));
    }
    var result = RunFiles.read(folder.result(), Result.class);
    if (result.isPresent() && result.get().state() == RunState.SUCCEEDED) {
      var changes = JobInputs.changes(JobInputs.left(folder), Secret.read(folder.secret()), job);
      if (changes.isPresent()) {
        throw JobInputs.refusal("" + folder.run(), changes.get(), "Choose another --run-dir");
      }
      screen.line(
          "the run %s has already succeeded; nothing was started".formatted(folder.run())
              + Result.doubtRemark(result.get().inDoubt()));
      return result.get().exitCode();
    }
    resume = folder.root().toString();
    return resume();
  }

  /**
   * Replaces the script's arguments by those that a stopped run without a name began with, so that
   * the rest of the line can be compared with that run's job.
   */
  private void holdArguments(RunFolder folder) throws IOException {
    var result = RunFiles.read(folder.result(), Result.class);
    if (heldArguments != null
        || command.isEmpty()
        || result.filter(end -> end.state() == RunState.SUCCEEDED).isPresent()) {
      return;
    }
    var given = ChangedLine.argumentsOf(job().spec());
    int first = command.size() - given.size();
    if (first >= 0 && command.subList(first, command.size()).equals(given)) {
      heldArguments = given;
      var started = ChangedLine.argumentsOf(JobFile.started(folder).spec());
      command = Stream.concat(command.stream().limit(first), started.stream()).toList();
    }
  }

  /** The effective configuration of these flags. */
  JobFile job() {
    return auto.jobHere(config, overrides(), flags.defaults(command, ofClass.given()));
  }

  private NamedRun namedRun(String run, Optional<Allocation> allocation) {
    var home = runDir == null ? runs.path().resolve(run) : runDir;
    torchrun.ofNamedRun();
    var job = recorded == null ? namedJob(home, allocation) : recordedJob();
    requireScheduler(job, allocation.isPresent());
    boolean mayGrow = recorded == null ? name.has("--checkpoints") : !recorded.node().alone();
    boolean alone = name.has("--standalone") || name.has("--nnodes") || !mayGrow;
    var setting =
        new NodeSetting(allocation, System.getenv(), torchrun, job.settings(), listen, alone);
    return new NamedRun(run, home, job, setting, torchrun, inputs, branch, serviceRestarts, screen);
  }

  private JobFile namedJob(Path home, Optional<Allocation> allocation) {
    var defaults = new LinkedHashMap<>(flags.defaults(command, ofClass.given()));
    defaults.put(CHECKPOINTS, new RunFolder(home).checkpoints().toString());
    if (name.has("--workers")) {
      allocation.ifPresent(found -> defaults.put("muster.agents.count", "" + found.nodes()));
    } else {
      allocation.ifPresent(found -> torchrun.defaults(found.nodes(), found.ranksPerNode()));
    }
    return auto.job(config, overrides(), defaults);
  }

  /** The flags override the recorded job, and the run refuses them as it would in a whole line. */
  private JobFile recordedJob() {
    var former = JobFile.of(recorded.job(), Map.of());
    torchrun.defaults(former.settings(), recorded.node().rank());
    var changes = Resizing.completed(overrides(), former.spec());
    changes.putIfAbsent(CHECKPOINTS, recorded.run().place());
    return JobFile.of(recorded.job(), changes);
  }

  private static void requireScheduler(JobFile job, boolean isScheduled) {
    boolean canAsk = isScheduled && SchedulerDesk.isOffered(System.getenv());
    if (job.settings().master().replaceNodes() > 0 && !canAsk) {
      throw UserError.usage(
          "--replace-nodes needs the script or the rights that muster slurm and muster kubernetes"
              + " print: give the flag to one of these commands");
    }
  }

  private Map<String, String> overrides() {
    if (agents != null && agents < 0) {
      throw UserError.usage("bad --agents: expected>=0 actual=" + agents);
    }
    var overrides = new LinkedHashMap<>(torchrun.overrides());
    if (ofClass.given()) {
      overrides.putAll(flags.overrides(ofClass.command(command), true));
    } else {
      overrides.putAll(flags.overrides(torchrun.command(command), false));
    }
    if (!command.isEmpty()) {
      boolean managed = Boolean.parseBoolean(overrides.get("muster.worker.managed"));
      overrides.putAll(torchrun.start(command, managed));
    }
    if (agents != null) {
      overrides.putIfAbsent("muster.agents.elsewhere", Boolean.toString(agents == 0));
    }
    if (agents != null && agents > 0) {
      overrides.putIfAbsent(
          "muster.agents.count", agents.toString()); // the master spreads the workers over them
    }
    if (apart) {
      overrides.putIfAbsent("muster.agents.apart", "true");
    }
    return overrides;
  }

  private int start() throws IOException, InterruptedException {
    var meeting = torchrun.meeting();
    torchrun.ignored().stream().map(TorchrunFlags::ignoredLine).forEach(screen::line);
    Allocation.unusedNodes(System.getenv()).filter(_ -> meeting.isEmpty()).ifPresent(screen::line);
    var job = job();
    requireScheduler(job, false);
    var at = address(job);
    var root = runDir == null ? runs.fresh(Instant.now()) : runDir;
    var workload = Preflight.check(root, at, job, flags.data());
    if (!job.settings().elsewhere()) {
      Preflight.programThere(job);
    }
    var interrupts = Interrupts.install();
    var folder = NewRun.create(root, job);
    if (meeting.isPresent()) {
      RunFiles.write(folder.endpoint(), meeting.get());
    } else if (!job.settings().elsewhere()) {
      torchrun.oneMachine().ifPresent(screen::line);
    }
    Header.lines(
            workload.model(),
            workload.data(),
            job.spec().workers(),
            job.spec().spares(),
            Devices.text(),
            Preload.words(job.spec().worker()),
            folder.root().toString())
        .forEach(screen::line);
    auto.reasons(job).forEach(screen::line);
    BuiltInGpus.noteOn(job).ifPresent(screen::line);
    if (job.shipped() && !ReferenceTrainers.hasGpt()) {
      screen.line(
          "the built-in GPT is not installed (it comes in muster-…-gpt.tar, for x86-64): using the"
              + " small model");
    }
    return follow(folder, job, at, interrupts);
  }

  private HostPort address(JobFile job) {
    return Optional.ofNullable(listen)
        .or(() -> torchrun.meeting().map(RunCommand::listening))
        .orElseGet(() -> HostPort.parse(job.settings().master().listen()));
  }

  private AttemptFolders attempts(RunFolder folder) {
    var root = AttemptFolders.unused(torchrun.logsOf(folder.root().getFileName().toString()));
    try {
      return new AttemptFolders(folder, root);
    } catch (IOException e) {
      throw UserError.usage("cannot create the --log-dir folder: folder=" + root + " cause=" + e);
    }
  }

  private int resume() throws IOException, InterruptedException {
    var folder = runs.findWithMaster(resume);
    StoppedRun.Unnamed.completeRewind(folder, screen::line);
    holdArguments(folder);
    if (config != null && !Resizing.describes(job(), folder)
        || runDir != null && !new RunFolder(runDir).equals(folder)) {
      throw keepsItsFiles(folder.job());
    }
    if (Files.exists(folder.journalOfMasters())) {
      throw UserError.usage(
          "the run has several masters: to resume it, run the same muster master"
              + " command again on their hosts");
    }
    var changes = overrides();
    var job = Resizing.job(folder, changes);
    var ended = RunFiles.read(folder.result(), Result.class);
    ended.ifPresent(result -> requireMore(folder, result));
    Preflight.noMasterOnAnyHost(folder);
    Preflight.diskRoomToResume(folder.root());
    CheckpointTrust.upgrade(folder);
    if (heldArguments != null) {
      new ChangedLine(inputs, screen::line).take(folder, heldArguments);
    }
    if (!job.equals(JobFile.read(folder, Map.of()))) {
      Resizing.write(folder, job);
    }
    var former = RunFiles.read(folder.master(), MasterFile.class);
    if (ended.isPresent() && former.isPresent()) { // who follows the run waits for the next one
      Files.move(folder.result(), folder.formerResult(former.get().incarnation()), ATOMIC_MOVE);
    }
    if (torchrun.meeting().isPresent()) {
      RunFiles.write(folder.endpoint(), torchrun.meeting().get());
    }
    var meeting = RunFiles.read(folder.endpoint(), RendezvousEndpoint.class);
    var at =
        Optional.ofNullable(listen)
            .or(() -> meeting.map(RunCommand::listening))
            .or(() -> former.map(m -> new HostPort(m.host(), m.port())))
            .orElse(new HostPort("127.0.0.1", 0));
    screen.line("resuming run " + folder.run());
    if (meeting.isPresent()) {
      screen.line("this is its first node: repeat the launch command on the others");
    }
    return follow(folder, job, at, Interrupts.install());
  }

  /** A run that failed or was stopped goes on from what it, or its script, has saved. */
  private static void requireMore(RunFolder folder, Result result) {
    if (result.state() == RunState.SUCCEEDED) {
      var name = RunsDirectory.nameOf(folder);
      throw UserError.usage(
          "nothing to resume: run=" + name + " has ended; see " + ShellLine.muster("status", name));
    }
  }

  private int follow(RunFolder folder, JobFile job, HostPort at, Interrupts interrupts)
      throws IOException, InterruptedException {
    inputs.prepare(folder);
    var crew =
        new FolderPlace.Crew(
            new ServiceCommands.Own(job.settings().apart()),
            at.host(),
            at.port(),
            startedHere(folder, job.settings()));
    var console = new SupervisorConsole(screen);
    var place =
        new FolderPlace(
            folder,
            job.spec(),
            crew,
            console,
            torchrun.output(),
            attempts(folder),
            master -> opened(folder, job, master));
    return supervise(place, job, console, interrupts);
  }

  private int supervise(
      RunPlace place, JobFile job, SupervisorConsole console, Interrupts interrupts)
      throws IOException, InterruptedException {
    var terms =
        new NodeSupervisor.Terms(
            job.spec().worker().managed(), torchrun.signals(), serviceRestarts);
    return new NodeSupervisor(place, console, interrupts, terms).run();
  }

  private void opened(RunFolder folder, JobFile job, MasterFile master) throws IOException {
    int slots = job.spec().workers() + job.spec().spares();
    if (Admissions.find(folder).isPresent()) {
      var place = job.spec().checkpoint().folder();
      boolean saves = job.spec().worker().managed();
      Header.network(saves ? place : "none").forEach(screen::line);
    }
    if (job.settings().elsewhere()) {
      var pass = pass(folder);
      Header.joining(OwnAddress.text(master.host(), master.port()), pass, slots)
          .forEach(screen::line);
      if (pass.equals(HIDDEN_TOKEN)) {
        screen.line("         " + JoinLine.whereToGetToken(folder));
      }
    }
    auto.fly(folder, job, screen::line);
    health.joined(folder);
  }

  /** The flag by which an agent gets in. */
  private static String pass(RunFolder folder) throws IOException {
    var admissions = Admissions.find(folder);
    if (admissions.isEmpty() || admissions.get().tokens().isEmpty()) {
      return "--secret " + Header.quoted(folder.secret().toAbsolutePath().toString());
    }
    return JoinLine.mayShowToken()
        ? "--token " + admissions.get().tokens().getLast().text()
        : HIDDEN_TOKEN;
  }

  /**
   * At the address that the others know, or at all when it is that of something before this host.
   */
  private static HostPort listening(RendezvousEndpoint meeting) {
    boolean own = OwnAddress.isOwn(meeting.host()) && !OwnAddress.isLoopback(meeting.host());
    return new HostPort(own ? meeting.host() : "0.0.0.0", meeting.port());
  }

  private int startedHere(RunFolder folder, Settings settings) {
    if (torchrun.meeting().isPresent() || agents == null && Files.exists(folder.endpoint())) {
      return 1;
    }
    return settings.elsewhere() ? 0 : settings.agents();
  }
}
