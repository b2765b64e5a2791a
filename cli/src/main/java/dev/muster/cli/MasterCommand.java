package dev.muster.cli;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;

import dev.muster.cli.console.Header;
import dev.muster.cli.console.Screen;
import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.cli.process.MasterPlace;
import dev.muster.cli.process.MasterView;
import dev.muster.cli.process.NodeSupervisor;
import dev.muster.cli.process.ServiceCommands;
import dev.muster.cli.process.SupervisorConsole;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.master.MasterMain;
import dev.muster.master.wiring.MasterGroup;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code muster master}. */
@Command(
    name = "master",
    description = {
      "Run a job's master, which agents join. The master is restarted if it dies.",
      "With a new run folder, the flags define the job. With an existing one, the"
          + " run resumes from its journal."
    },
    footer = {
      "",
      "Examples:",
      "  muster master --listen a:7400 --run-dir runs/r1 --workers 8  # prints the"
          + " join command",
      "  muster master --masters a:7400,b:7400,c:7400 --run-dir runs/r1 --workers 8  # on a, b and"
          + " c",
      "  muster master --listen 127.0.0.1:7400 --run-dir runs/r1 --workers 4",
      "  muster agent --join 127.0.0.1:7400 --secret runs/r1/secret --slots 5",
      "",
      "Programs must be at the same paths on all hosts.",
      "muster run starts a master and agents for you."
    })
final class MasterCommand implements Callable<Integer> {
  @Mixin private HelpOption help;

  @Option(
      names = "--listen",
      paramLabel = "HOST:PORT",
      converter = HostPort.Converter.class,
      description =
          "Address for agents; port 0 picks a free port. On a non-loopback address,"
              + " connections use TLS and hosts join with a token. Default: 127.0.0.1:0.")
  private HostPort listen = new HostPort("127.0.0.1", 0);

  @Option(
      names = "--masters",
      split = ",",
      paramLabel = "HOST:PORT",
      converter = HostPort.Converter.class,
      description =
          "High availability: addresses of 1, 3 or 5 masters that replicate the"
              + " journal with Raft. Run the same command on each of their hosts, with the"
              + " same $MUSTER_TOKEN. The run continues while a majority is up.")
  private List<HostPort> masters = List.of();

  @Option(
      names = "--run-dir",
      required = true,
      paramLabel = "DIR",
      description =
          "Run folder: a new one, or an existing one to resume after its master was lost.")
  private Path runDir;

  @Mixin private JobFlags flags = new JobFlags();
  @Mixin private AutoFlag auto = new AutoFlag();

  @Option(
      names = "--config",
      paramLabel = "FILE",
      description = "Job configuration file (HOCON). Flags override it.")
  private Path config;

  @Option(
      names = "--attached",
      description =
          "Stop the job gracefully on a \"stop\" line or end of file on standard"
              + " input. Set by muster run.")
  private boolean attached;

  @Option(
      names = "--service-restarts",
      paramLabel = "N",
      description =
          "Maximum number of master restarts within five minutes. 0: no restarts, and"
              + " the master runs in this process. Default: 3.")
  private int serviceRestarts = 3;

  @Option(
      names = "--watched",
      hidden = true,
      description = "As --attached, but exit immediately when standard input is closed.")
  private boolean watched;

  @Parameters(
      arity = "0..*",
      paramLabel = "COMMAND",
      description = "Program and arguments that each rank runs.")
  private List<String> command = List.of();

  /** From the words of {@link ServiceCommands#master}; empty for any other words. */
  static Optional<Callable<Integer>> ofRun(String[] words) {
    var values = ServiceArguments.values(words, "master --run-dir _ --listen _ --attached");
    if (values.isEmpty()) {
      return MasterOnSeat.ofRun(words);
    }
    var master = new MasterCommand();
    master.runDir = Path.of(UserPath.expand(values.get(0)));
    master.attached = true;
    return ServiceArguments.address(values.get(1))
        .map(at -> {
          master.listen = at;
          return master;
        });
  }

  @Override
  public Integer call() throws Exception {
    if (auto.given() && (!masters.isEmpty() || attached || serviceRestarts == 0)) {
      throw UserError.usage(
          "--auto works beside one master that this command watches: leave out --masters,"
              + " --attached and --service-restarts 0");
    }
    var group = masters.isEmpty() ? MasterGroup.ALONE : MasterAddressList.group(masters, listen);
    if (!group.isAlone()) {
      listen = HostPort.parse(group.own());
    }
    if (watched) {
      return shown(new RunFolder(runDir), MasterMain.Input.WATCHED, group);
    }
    if (serviceRestarts < 0) {
      throw UserError.usage("bad --service-restarts: expected>=0 actual=" + serviceRestarts);
    }
    var overrides = flags.overrides(command, false);
    boolean joined = !masters.isEmpty() && new RunFolder(runDir).isOfAgent();
    var folder = Files.exists(runDir) && !joined ? former(overrides) : fresh();
    if (!listen.listening().getAddress().isLoopbackAddress() && !attached) {
      var job = JobFile.of(folder.job(), Map.of()).spec();
      Header.network(job.worker().managed() ? job.checkpoint().folder() : "none")
          .forEach(System.out::println);
    }
    if (attached) {
      return runHere(folder, MasterMain.Input.ATTACHED, group);
    }
    if (serviceRestarts == 0) {
      return shown(folder, MasterMain.Input.UNREAD, group);
    }
    var job = JobFile.of(folder.job(), Map.of());
    var console = SupervisorConsole.sharedWithMaster(Screen.standard());
    if (auto.given()) {
      auto.fly(folder, job, console::say);
    }
    return new NodeSupervisor(
            new MasterPlace(folder, again(folder), group.all().size() > 1),
            console,
            Interrupts.install(),
            new NodeSupervisor.Terms(job.spec().worker().managed(), Set.of(), serviceRestarts))
        .run();
  }

  /** Runs the master in this process, with its progress on the console and its log in a file. */
  private int shown(RunFolder folder, MasterMain.Input input, MasterGroup group)
      throws IOException, InterruptedException {
    LogSetup.toFile(folder.masterLog());
    boolean loopback = group.isAlone() && listen.listening().getAddress().isLoopbackAddress();
    return new MasterView(folder, JobFile.read(folder, Map.of()).spec(), loopback)
        .during(() -> runHere(folder, input, group));
  }

  private int runHere(RunFolder folder, MasterMain.Input input, MasterGroup group) {
    return MasterMain.run(
        new MasterMain.Options(folder, listen.listening(), input, Tokens.given(), group));
  }

  /**
   * The same line is typed when a host is back; a former version may have read it otherwise. The
   * stored job is rendered again, because this version may have more keys than its file. It keeps
   * its limit of restarts, whose default has changed.
   */
  private boolean isJobOf(RunFolder folder, Map<String, String> overrides) {
    var run = JobFile.started(folder);
    int restarts = run.spec().maxRestarts();
    var kept =
        Map.of(
            "muster.job.max-restarts", restarts == JobSpec.AUTO_RESTARTS ? "auto" : "" + restarts);
    var typed = new LinkedHashMap<>(kept);
    typed.putAll(overrides);
    return isSame(job(kept), run) || isSame(JobFile.of(config, typed), run);
  }

  private static boolean isSame(JobFile line, JobFile run) {
    return MeshSetting.asIn(run.spec(), line).withKeepLastOf(run.spec()).text().equals(run.text());
  }

  /** Scripts have what they need; agents know what is particular to their hosts. */
  JobFile job() {
    return job(Map.of());
  }

  private JobFile job(Map<String, String> otherDefaults) {
    var defaults = new LinkedHashMap<>(flags.defaults(command, false));
    defaults.putAll(otherDefaults);
    defaults.keySet().removeAll(PythonClient.OF_ONE_HOST);
    return auto.job(config, flags.overrides(command, false), defaults);
  }

  private List<String> again(RunFolder folder) {
    var words =
        new ArrayList<>(
            List.of("master", "--run-dir", folder.root().toString(), "--listen", listen.text()));
    words.add("--watched");
    if (!masters.isEmpty()) {
      words.addAll(List.of("--masters", MasterAddressList.text(masters)));
    }
    var command = JavaCommand.master(folder, words.toArray(String[]::new));
    command.add(1, "-D" + Screen.COLUMNS + "=" + Integer.getInteger(Screen.COLUMNS, 0));
    return command;
  }

  private RunFolder fresh() throws IOException {
    var job = job();
    if (masters.isEmpty()) {
      Preflight.check(runDir, listen, job, flags.data());
      return NewRun.create(runDir, job);
    }
    Preflight.checkOneOfSeveral(runDir, listen, job);
    return MasterAddressList.create(runDir, job, Tokens.given());
  }

  private RunFolder former(Map<String, String> overrides) throws IOException, InterruptedException {
    var folder = new RunFolder(runDir);
    for (var needed : new Path[] {folder.job(), folder.secret()}) {
      if (!Files.isReadable(needed)) {
        throw UserError.usage(
            "not a run folder: missing or unreadable file=" + needed + "; muster run makes one");
      }
    }
    MasterAddressList.requireSame(folder, masters);
    boolean given = config != null || !overrides.isEmpty();
    boolean again = !masters.isEmpty() && given && isJobOf(folder, overrides);
    if (given && !again) {
      throw UserError.usage(
          "the run folder has its job: file="
              + folder.job()
              + "; leave the flags of the job away, or name a new folder");
    }
    var ended = RunFiles.read(folder.result(), Result.class);
    if (ended.isPresent() && (masters.isEmpty() || ended.get().state() == RunState.SUCCEEDED)) {
      throw UserError.usage("the run has ended: folder=" + folder.root() + "; name a new folder");
    }
    StoppedRun.Unnamed.completeRewind(folder, System.err::println);
    Preflight.noLivingMaster(folder);
    CheckpointTrust.upgrade(folder);
    if (ended.isPresent()) {
      long incarnation =
          RunFiles.read(folder.master(), MasterFile.class).map(MasterFile::incarnation).orElse(0L);
      Files.move(folder.result(), folder.formerResult(incarnation), REPLACE_EXISTING);
    }
    return folder;
  }
}
