package dev.muster.cli;

import dev.muster.cli.process.JavaCommand;
import dev.muster.cli.process.ServiceCommands;
import dev.muster.cli.scheduler.NodeDomains;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.host.AgentMain;
import dev.muster.worker.host.Credentials;
import dev.muster.worker.host.InstalledDefaults;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code muster agent}. */
@Command(
    name = "agent",
    description = "Run a node agent, which joins a master and runs workers on this host.",
    footer = {
      "",
      "Examples:",
      "  muster agent --join a:7400 --token mu1.…  # from another host; the master"
          + " prints this line",
      "  muster agent --join 127.0.0.1:7400 --secret runs/r1/secret --slots 4 --node n2"
    })
final class AgentCommand implements Callable<Integer> {
  @Mixin private HelpOption help;

  @Option(
      names = "--join",
      split = ",",
      paramLabel = "HOST:PORT",
      converter = HostPort.Converter.class,
      description = "Address of the master. With several masters, give all addresses.")
  private List<HostPort> join = List.of();

  @Option(
      names = "--follow",
      hidden = true,
      description = "Find the masters of a named run in the run folder. Set by muster run.")
  private boolean follow;

  @Option(
      names = "--token",
      paramLabel = "TOKEN|FILE",
      description =
          "Join token. Print it with muster token RUN on the master's host. Default:"
              + " $MUSTER_TOKEN.")
  private String token;

  @Option(
      names = "--secret",
      paramLabel = "FILE",
      description =
          "File with the run's secret (mode 0600). Replaces the token if the master"
              + " listens on loopback.")
  private Path secret;

  @Option(
      names = "--slots",
      paramLabel = "N",
      description =
          "Maximum number of worker processes, including spares. Default: the number"
              + " of cores.")
  private int slots = Runtime.getRuntime().availableProcessors();

  @Option(
      names = "--node",
      paramLabel = "NAME",
      description = "Unique name of this node in the run. Default: the host name.")
  private String node;

  @Option(
      names = "--domains",
      split = "/",
      paramLabel = "A/B",
      description =
          "Failure domains of this host, outermost first, such as feed-1/rack-3."
              + " Snapshot copies are spread across domains, and neighbors in a mesh share one."
              + " Every host must give the same number of levels. Default: MUSTER_DOMAINS, or"
              + " Slurm's switches.")
  private List<String> domains = List.of();

  @Option(
      names = "--host",
      paramLabel = "NAME",
      description =
          "For tests: only agents with the same value share memory, so one machine can"
              + " act as several hosts. Default: all of the run's agents on this machine"
              + " share memory.")
  private String host = "";

  @Option(
      names = "--address",
      paramLabel = "ADDRESS",
      description =
          "Address at which other hosts reach this host's workers and snapshots."
              + " Default: the local address of the connection to the master.")
  private String address;

  @Option(
      names = "--run-dir",
      paramLabel = "DIR",
      description = "Folder for logs. Default: the folder of the secret, or runs/ID.")
  private Path runDir;

  @Option(
      names = "--run",
      paramLabel = "ID",
      description = "Run id, as printed by the master. Default: the name of the log folder.")
  private String run;

  @Option(
      names = "--quiet",
      description = "Write worker output only to the log files, not to the console.")
  private boolean quiet;

  @Option(
      names = "--line",
      paramLabel = "FILE",
      hidden = true,
      description = "File in which muster run has stored this node's own command line.")
  private Path line;

  @Option(
      names = "--rejoin",
      hidden = true,
      description =
          "Wait only a minute for the master, whose run may have ended. Set by muster run.")
  private boolean rejoins;

  private boolean isStartedByRun;

  /** From the words of {@link ServiceCommands#agent}; empty for any other words. */
  static Optional<Callable<Integer>> ofRun(String[] words) {
    var values =
        ServiceArguments.values(
            words, "agent --run-dir _ --join _ --secret _ --slots _ --node _ --quiet");
    if (values.isEmpty() || !values.get(3).matches("[0-9]{1,9}")) {
      return Optional.empty();
    }
    var agent = new AgentCommand();
    agent.runDir = Path.of(UserPath.expand(values.get(0)));
    agent.secret = Path.of(UserPath.expand(values.get(2)));
    agent.slots = Integer.parseInt(values.get(3));
    agent.node = values.get(4);
    agent.quiet = true;
    agent.isStartedByRun = true;
    return ServiceArguments.address(values.get(1))
        .map(at -> {
          agent.join = List.of(at);
          return agent;
        });
  }

  @Override
  public Integer call() throws Exception {
    if (slots < 1) {
      throw UserError.usage("bad --slots: expected>=1 actual=" + slots);
    }
    if (follow && (secret == null || address == null || !join.isEmpty())) {
      throw UserError.usage("--follow needs --secret and --address, and replaces --join");
    }
    if (!follow && join.isEmpty()) {
      throw UserError.usage("Missing required option: '--join=HOST:PORT'");
    }
    return secret == null ? joining() : belonging();
  }

  private int joining() throws IOException {
    var shown = token == null ? Tokens.given() : Tokens.read(token, "--token");
    if (shown == null) {
      throw UserError.usage(
          "no token: this host joins with --token, which muster token RUN shows on the master's"
              + " host, or on that host itself with --secret");
    }
    var joining = JoiningHost.join(join, shown, rejoins ? 1 : 10, System.out::println);
    var folder = JoiningHost.folder(runDir, joining);
    var credentials = JoiningHost.credentials(joining, join);
    return runHere(
        joining.admission().run(), folder, folder.secret(), credentials, joining.local());
  }

  /** Outside a named run, {@code muster run} numbers the nodes, and Slurm must not reorder them. */
  private List<String> domains() {
    boolean unnumbered = follow || line == null && secret == null;
    return domains.isEmpty() ? NodeDomains.of(System.getenv(), unnumbered) : domains;
  }

  private int belonging() throws IOException {
    if (!Files.isReadable(secret)) {
      throw UserError.usage(
          "cannot read the secret: file=" + secret + "; it is in the run folder of the master");
    }
    var folder = new RunFolder(runDir == null ? secret.toAbsolutePath().getParent() : runDir);
    var towardsMaster = follow ? null : OwnAddress.towards(firstMaster());
    return runHere(id(folder), folder, secret, null, towardsMaster);
  }

  private int runHere(
      RunId id, RunFolder folder, Path key, Credentials credentials, InetAddress towardsMaster)
      throws IOException {
    var all = join.size() == 1 ? List.<String>of() : join.stream().map(HostPort::text).toList();
    return AgentMain.run(
        new AgentMain.Options(
            id,
            folder,
            follow ? null : firstMaster(),
            key,
            credentials,
            node(),
            slots,
            domains(),
            host(),
            address(towardsMaster),
            new InstalledDefaults(
                JavaCommand.trainer("dev.muster.trainer.Main"),
                PythonClient.folder(System.getProperty("muster.home")).orElse(null)),
            follow ? null : all,
            !quiet,
            line(),
            isStartedByRun));
  }

  private InetSocketAddress firstMaster() {
    return new InetSocketAddress(join.getFirst().host(), join.getFirst().port());
  }

  /** Of any port. */
  private InetSocketAddress address(InetAddress towardsMaster) {
    if (address == null) {
      return new InetSocketAddress(towardsMaster, 0);
    }
    var at = new InetSocketAddress(address, 0);
    if (at.isUnresolved()) {
      throw UserError.usage("bad --address: unknown host: host=" + address);
    }
    if (!at.getAddress().isLoopbackAddress() && OwnAddress.card(at.getAddress()).isEmpty()) {
      throw UserError.usage(
          "bad --address: no card of this host has it: expected="
              + String.join("|", OwnAddress.all())
              + " actual="
              + at.getAddress().getHostAddress());
    }
    return at;
  }

  private NodeLine line() throws IOException {
    return line == null
        ? NodeLine.NONE
        : RunFiles.read(line, NodeLine.class)
            .orElseThrow(() -> UserError.usage("bad --line: no such file: file=" + line));
  }

  private String host() {
    if (!host.isEmpty()) {
      try {
        return new NodeId(host).name();
      } catch (IllegalArgumentException bad) {
        throw UserError.usage("bad --host: " + bad.getMessage());
      }
    }
    return host;
  }

  private RunId id(RunFolder folder) {
    try {
      return run == null ? folder.run() : new RunId(run);
    } catch (IllegalArgumentException bad) {
      throw UserError.usage(bad.getMessage() + (run == null ? "; name the run with --run" : ""));
    }
  }

  private NodeId node() {
    var name = node == null ? OwnAddress.name() : node;
    try {
      return new NodeId(name);
    } catch (IllegalArgumentException bad) {
      throw UserError.usage(bad.getMessage());
    }
  }
}
