package dev.muster.cli.torchrun;

import dev.muster.cli.UserError;
import dev.muster.os.Signals;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.job.Settings;
import dev.muster.worker.link.OwnAddress;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeSet;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * Flags of torchrun with what they mean there. Those of its own rendezvous are taken, said to have
 * no effect, and left.
 */
public final class TorchrunFlags {
  /** The flag by which a rewritten line of another launcher names that launcher's Python. */
  public static final String INTERPRETER = "--interpreter";

  /** The flag that runs nothing, and has no {@code PET_} variable. */
  public static final String PRINT_COMPLETION = "--print-completion";

  private static final String EXIT_BARRIER_TIMEOUT = "--exit-barrier-timeout";
  private static final String ENVIRONMENT = "muster.worker.environment.";
  private static final String SETTINGS = "muster.worker.settings.";
  private static final int PORT = 29500; // those of torchrun
  private static final int ENDPOINT_PORT = 29400;
  private static final String HANDLED = "SIGTERM,SIGINT,SIGHUP,SIGQUIT";

  /** Why a flag has no effect, unless it is one of the rendezvous. */
  private static final Map<String, String> WHY_IGNORED =
      Map.ofEntries(
          Map.entry(EXIT_BARRIER_TIMEOUT, "a node stays until the ranks of all nodes have ended"),
          Map.entry("--start-method", "Muster starts the ranks itself"),
          Map.entry("--monitor-interval", "Muster notices the end of a rank at once"),
          Map.entry("--numa-binding", "Muster binds no rank to a NUMA node"),
          Map.entry("--event-log-handler", "events go to events.jsonl in the run folder"),
          Map.entry("--logs-specs", "logs go to the run folder, and to --log-dir"),
          Map.entry("--duplicate-stdout-filters", "Muster writes no filtered logs"),
          Map.entry("--duplicate-stderr-filters", "Muster writes no filtered logs"));

  @Option(
      names = "--nproc-per-node",
      paramLabel = "N|auto|gpu|cpu",
      converter = Processes.Converter.class,
      description = "Number of ranks per node.")
  private Processes processes;

  private boolean token;
  private boolean named;

  @Option(
      names = "--nnodes",
      paramLabel = "N|MIN:MAX",
      converter = Nodes.Converter.class,
      description =
          "Number of nodes. Without --name or a rendezvous address, their agents all run on this"
              + " machine, unless --agents is 0. Default: 1.")
  private Nodes nodes;

  @Option(
      names = {"-m", "--module"},
      description = "COMMAND is a Python module.")
  private boolean module;

  @Option(
      names = "--no-python",
      description =
          "COMMAND is an executable. By default, a COMMAND that ends in .py is run"
              + " with Python.")
  private boolean noPython;

  @Option(names = INTERPRETER, hidden = true, description = "Run COMMAND with this Python.")
  private String interpreter;

  @Option(names = "--role", paramLabel = "NAME", description = "ROLE_NAME of the ranks.")
  private String role;

  @Option(
      names = "--rdzv-id",
      paramLabel = "ID",
      description = "TORCHELASTIC_RUN_ID of the ranks. Default: the name of the run.")
  private String rendezvousId;

  @Option(
      names = "--log-dir",
      paramLabel = "DIR",
      description =
          "Also write logs to this folder, as ID/attempt_K/LOCAL_RANK/stdout.log,"
              + " stderr.log and error.json.")
  private Path logs;

  @Option(
      names = {"-r", "--redirects"},
      paramLabel = "STREAMS",
      converter = Streams.Converter.class,
      description =
          "Redirect output to log files only: 1 stdout, 2 stderr, 3 both. Per local"
              + " rank: 0:3,1:1.")
  private Streams redirects = Streams.NONE;

  @Option(
      names = {"-t", "--tee"},
      paramLabel = "STREAMS",
      converter = Streams.Converter.class,
      description = "Also print redirected output on the console. Same format as --redirects.")
  private Streams tee = Streams.NONE;

  @Option(
      names = "--local-ranks-filter",
      paramLabel = "R",
      split = ",",
      description =
          "Comma-separated local ranks whose output is shown on the console. Default: all.")
  private List<Integer> shown = List.of();

  @Option(
      names = "--signals-to-handle",
      paramLabel = "NAMES",
      description =
          "Comma-separated signals to forward to the ranks. Any other terminating"
              + " signal is forwarded as SIGTERM. Default: SIGTERM,SIGINT,SIGHUP,SIGQUIT.")
  private String signals;

  @Option(
      names = "--shutdown-timeout",
      paramLabel = "SECONDS",
      description = "Time between SIGTERM and SIGKILL. Sets muster.job.grace.")
  private Integer shutdownSeconds;

  @Option(names = "--standalone", description = "Run on a single node (the default).")
  private boolean standalone;

  @Option(
      names = "--log-line-prefix-template",
      paramLabel = "TEXT",
      description =
          "Prefix for each line of a rank's output. $${role_name}, $${local_rank},"
              + " $${rank}, $${hostname} are substituted.")
  private String prefix;

  @Option(
      names = "--virtual-local-rank",
      description = "Each rank sees only its own GPU, with LOCAL_RANK=0.")
  private boolean virtualLocalRank;

  @Option(
      names = "--node-rank",
      paramLabel = "K",
      description = "Rank of this node in a multi-node job. Node 0 runs the master.")
  private Integer nodeRank;

  @Option(
      names = "--master-addr",
      paramLabel = "HOST",
      description = "Address of node 0. Requires MUSTER_TOKEN; see muster token --help.")
  private String masterAddress;

  @Option(
      names = "--master-port",
      paramLabel = "PORT",
      description = "Rendezvous port on node 0. Default: 29500.")
  private Integer masterPort;

  @Option(
      names = "--rdzv-endpoint",
      paramLabel = "HOST:PORT",
      description =
          "Master address and port in one flag. The node with this address runs the master.")
  private String endpoint;

  @Option(
      names = {
        "--rdzv-backend",
        "--rdzv-conf",
        "--start-method",
        "--event-log-handler",
        "--logs-specs",
        "--monitor-interval",
        "--local-addr",
        "--numa-binding",
        "--duplicate-stdout-filters",
        "--duplicate-stderr-filters"
      },
      hidden = true,
      description = "Accepted and ignored.")
  private List<String> withoutEffect = List.of();

  @Option(names = EXIT_BARRIER_TIMEOUT, hidden = true, description = "Accepted and ignored.")
  private double exitBarrierSeconds;

  @Option(
      names = PRINT_COMPLETION,
      paramLabel = "bash|zsh",
      description = "Print a shell completion script and exit, as muster completion does.")
  private String completionShell;

  @Option(names = "--run-path", hidden = true, description = "Accepted and ignored.")
  private boolean runPath;

  @Spec(Spec.Target.MIXEE)
  private CommandSpec spec;

  /**
   * What they say, as keys of the configuration.
   *
   * @throws UserError of usage: flags that contradict each other or that Muster cannot follow
   */
  public Map<String, String> overrides() {
    require(!(module && noPython), "--module and --no-python contradict each other");
    require(
        !standalone || nodes == null || nodes.max() == 1,
        "--standalone runs one node and cannot be combined with --nnodes");
    require(exitBarrierSeconds >= 0, EXIT_BARRIER_TIMEOUT + " must be 0 or more seconds");
    meeting();
    signals(); // unknown names are refused before anything is written
    var overrides = new LinkedHashMap<String, String>();
    if (processes != null || nodes != null) {
      world(
          nodes == null ? Nodes.ONE : nodes, processes == null ? 1 : processes.count(), overrides);
    }
    put(overrides, ENVIRONMENT + "ROLE_NAME", role);
    put(overrides, ENVIRONMENT + "TORCHELASTIC_RUN_ID", rendezvousId);
    put(overrides, ENVIRONMENT + "TORCHELASTIC_SIGNALS_TO_HANDLE", signals);
    put(overrides, "muster.job.grace", shutdownSeconds == null ? null : shutdownSeconds + "s");
    return overrides;
  }

  /**
   * Where this node meets others; empty: all nodes are on this machine.
   *
   * @throws UserError of usage: the flags say too little
   */
  public Optional<RendezvousEndpoint> meeting() {
    if (standalone || named) {
      return Optional.empty();
    }
    var said =
        endpoint == null
            ? new RendezvousEndpoint.Said(
                nodes, nodeRank, masterAddress, masterPort == null ? PORT : masterPort)
            : new RendezvousEndpoint.Said(nodes, nodeRank, endpoint, ENDPOINT_PORT);
    try {
      return RendezvousEndpoint.of(said, token, OwnAddress::isOwn);
    } catch (RendezvousEndpoint.Impossible e) {
      throw UserError.usage(e.getMessage());
    }
  }

  /** Returns a line that says so if several nodes are asked for and all are on this machine. */
  public Optional<String> oneMachine() {
    return nodes == null || nodes.max() == 1 || meeting().isPresent()
        ? Optional.empty()
        : Optional.of(
            "all %d nodes run on this machine; for several machines, set --rdzv-endpoint to the"
                    .formatted(nodes.max())
                + " address of one of them, and MUSTER_TOKEN");
  }

  /** Makes these the flags of a named run, whose nodes meet in storage and at no address. */
  public void ofNamedRun() {
    named = true;
  }

  /** Fills in what a scheduler says about the flags that were not given. */
  public void defaults(int allocatedNodes, OptionalInt ranksPerNode) {
    if (nodes == null && allocatedNodes > 1) {
      nodes = new Nodes(allocatedNodes, allocatedNodes);
    }
    if (processes == null && ranksPerNode.isPresent()) {
      processes = new Processes(ranksPerNode.getAsInt());
    }
  }

  /**
   * Fills in what the line of a resumed run said about the flags that were not given.
   *
   * @param rank null if that line had none
   */
  public void defaults(Settings former, Integer rank) {
    nodeRank = nodeRank == null ? rank : nodeRank;
    int ranks = former.ranksPerAgent();
    if (ranks > 0 && nodes == null && processes != null) {
      nodes = new Nodes(Math.ceilDiv(former.job().minWorkers(), ranks), former.agents());
    } else if (ranks > 0 && nodes != null && processes == null) {
      processes = new Processes(ranks);
    }
  }

  /** Returns whether {@code --nnodes} allows more than one node. */
  public boolean severalNodes() {
    return nodes != null && nodes.max() > 1;
  }

  /** Returns {@code --node-rank}. */
  public Optional<Integer> nodeRank() {
    return Optional.ofNullable(nodeRank);
  }

  /** Whether this node has a token by which others know it. */
  public void token(boolean given) {
    token = given;
  }

  private static void world(Nodes nodes, int processes, Map<String, String> overrides) {
    overrides.put("muster.job.workers", "" + nodes.max() * processes);
    overrides.put("muster.job.min-workers", "" + nodes.min() * processes);
    overrides.put("muster.agents.count", "" + nodes.max());
    overrides.put("muster.agents.ranks", "" + processes);
  }

  /** Flags that were given and have no effect, as they were written. */
  public List<String> ignored() {
    var line = spec.commandLine().getParseResult();
    var names = new HashSet<String>();
    if (meeting().isEmpty()) {
      names.addAll(List.of("--node-rank", "--master-addr", "--master-port", "--rdzv-endpoint"));
    }
    names.addAll(List.of(spec.findOption("--rdzv-backend").names()));
    names.add(EXIT_BARRIER_TIMEOUT);
    int ofCommand =
        line.matchedPositionals().stream()
            .distinct()
            .mapToInt(words -> words.stringValues().size())
            .sum();
    return line.originalArgs().stream()
        .limit(line.originalArgs().size() - ofCommand)
        .map(word -> word.split("=", 2)[0])
        .filter(word -> names.contains(word.replace('_', '-')))
        .distinct()
        .toList();
  }

  /** Returns the line that says why one of {@link #ignored} has no effect. */
  public static String ignoredLine(String flag) {
    var why = WHY_IGNORED.getOrDefault(flag.replace('_', '-'), "Muster has its own rendezvous");
    return "ignored: " + flag + ", " + why;
  }

  /** Returns the shell whose completion script is asked for instead of a run. */
  public Optional<String> completionShell() {
    return Optional.ofNullable(completionShell);
  }

  /** How COMMAND is started; empty stays empty. */
  public List<String> command(List<String> words) {
    var script = new Script(System.getenv(), interpreter);
    return words.isEmpty() ? words : script.command(words, module, noPython);
  }

  /**
   * How its ranks are told apart, as keys of the configuration.
   *
   * @param words not empty; torchrun fills in macros in those of a script of its own
   * @param managed whether they are given their ranks by Muster, once they run
   */
  public Map<String, String> start(List<String> words, boolean managed) {
    require(
        !(virtualLocalRank && managed),
        "--virtual-local-rank cannot be combined with --elastic or --managed, whose"
            + " ranks change while they run");
    var overrides = new LinkedHashMap<String, String>();
    boolean script = module || noPython || interpreter != null || words.getFirst().endsWith(".py");
    put(overrides, SETTINGS + ScriptStart.MACROS, script && !managed ? "true" : null);
    put(overrides, SETTINGS + ScriptStart.VIRTUAL_LOCAL_RANK, virtualLocalRank ? "true" : null);
    return overrides;
  }

  /**
   * Numbers of the signals that the ranks are to hear.
   *
   * @throws UserError of usage: an unknown name
   */
  public Set<Integer> signals() {
    var numbers = new TreeSet<Integer>();
    for (var name : (signals == null ? HANDLED : signals).split(",")) {
      int number = Signals.number(name.strip());
      require(number != 0, "--signals-to-handle: there is no signal " + name.strip());
      numbers.add(number);
    }
    return numbers;
  }

  /** What comes to the console. */
  public RankOutput output() {
    var template = prefix == null ? System.getenv(RankOutput.TEMPLATE) : prefix;
    boolean asThere = template == null && !tee.equals(Streams.NONE);
    var prefix = asThere ? RankOutput.TORCHRUNS : template == null ? RankOutput.OURS : template;
    return new RankOutput(
        redirects, tee, List.copyOf(shown), role == null ? "default" : role, prefix);
  }

  /** Where the logs of a run are found as well; null: nowhere else. */
  public Path logsOf(String run) {
    return logs == null
        ? null
        : logs.resolve(rendezvousId == null ? run : rendezvousId + "_" + run).toAbsolutePath();
  }

  private static void require(boolean holds, String problem) {
    if (!holds) {
      throw UserError.usage(problem);
    }
  }

  private static void put(Map<String, String> overrides, String key, String value) {
    if (value != null) {
      overrides.put(key, value);
    }
  }
}
