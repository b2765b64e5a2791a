package dev.muster.cli.launchers;

import static java.util.stream.Collectors.joining;

import dev.muster.cli.UserError;
import dev.muster.cli.ssh.SshFlags;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.protocol.job.UserPath;
import dev.muster.worker.host.ElasticCommand;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * A line of the {@code deepspeed} launcher. As DeepSpeed does, Muster logs in to the hosts of its
 * hostfile, unless {@code --no_ssh} says that the line is run on each of them.
 */
final class DeepSpeedLine implements Launcher {
  private static final Path DEFAULT_HOSTFILE = Path.of("/job/hostfile");
  private static final String DEVICES = "CUDA_VISIBLE_DEVICES";
  private static final String RANGE = "use muster run --nnodes MIN:MAX --nproc-per-node N";
  private static final String BINDING = "start Muster under numactl or taskset";

  /** Flags that Muster cannot follow, with what to do instead. */
  private static final Map<String, String> REFUSED =
      Map.of(
          "--autotuning", "tune with deepspeed itself, then pass the result to the script",
          "--elastic-training", RANGE,
          "--min-elastic-nodes", RANGE,
          "--max-elastic-nodes", RANGE,
          "--bind-cores-to-rank", BINDING,
          "--bind-core-list", BINDING,
          "--venv-script", "activate the environment before you start Muster",
          "--save-pid", "stop the run with muster stop");

  private static final List<String> OF_OTHER_LAUNCHERS = List.of("--launcher", "--launcher-args");

  private final Map<String, String> environment;
  private final Predicate<String> isThisMachine;

  DeepSpeedLine(Map<String, String> environment, Predicate<String> isThisMachine) {
    this.environment = environment;
    this.isThisMachine = isThisMachine;
  }

  @Override
  public List<String> program() {
    return List.of("deepspeed");
  }

  @Override
  public boolean isMarkedBy(String flag) {
    return DeepSpeedFlags.has(flag) && !List.of("-q", "--quiet", "--log-level").contains(flag);
  }

  @Override
  public boolean claims(String flag) {
    return DeepSpeedFlags.has(flag);
  }

  @Override
  public boolean takesValue(String flag) {
    return DeepSpeedFlags.takesValue(flag);
  }

  @Override
  public Launch read(Request request) {
    var flags = DeepSpeedFlags.parse(request.words());
    var launch = new Launch();
    if (flags.given("--help")) {
      launch.flags.put("--help", null);
      return launch;
    }
    refuseUnsupported(flags);
    script(flags, request.managed(), launch);
    var listed = hostfile(flags);
    int here = request.ranks() > 0 ? request.ranks() : Math.max(1, PythonClient.gpus(environment));
    var pool = select(listed.orElse(HostSlots.local(here)), flags).used();
    var hosts = pool.hosts();
    launch.ranksTyped = listed.isPresent() || filters(flags) || flags.number("--num-gpus") > 0;
    boolean byHand = flags.given("--no-ssh") || flags.number("--node-rank") >= 0;
    if (!byHand && (hosts.size() > 1 || !isThisMachine.test(hosts.getFirst()))) {
      overSsh(pool, flags, launch);
    } else {
      thisHost(pool, flags, launch);
    }
    if (hosts.size() > 1) {
      flags.text("--master-addr").ifPresent(host -> launch.flags.put("--master-addr", host));
      flags.text("--master-port").ifPresent(port -> launch.flags.put("--master-port", port));
    }
    flags
        .text("--enable-each-rank-log")
        .filter(folder -> !folder.equals("None"))
        .ifPresent(folder -> launch.flags.put("--log-dir", folder));
    for (var name : OF_OTHER_LAUNCHERS.stream().filter(flags::given).toList()) {
      launch.notes.add("ignored: " + DeepSpeedFlags.spelled(name) + ", Muster calls ssh itself");
    }
    return launch;
  }

  private static void refuseUnsupported(DeepSpeedFlags flags) {
    var name = REFUSED.keySet().stream().sorted().filter(flags::given).findFirst();
    if (name.isPresent()) {
      throw UserError.usage(
          "Muster does not take %s of the deepspeed launcher; leave it out, and %s"
              .formatted(DeepSpeedFlags.spelled(name.get()), REFUSED.get(name.get())));
    }
  }

  private static void script(DeepSpeedFlags flags, boolean managed, Launch launch) {
    if (flags.command().isEmpty()) {
      throw UserError.usage("the line of deepspeed names no script; add it after the flags");
    }
    launch.command.add(flags.command().getFirst());
    if (!flags.given("--no-local-rank")) {
      if (managed && !startsWithRank(flags)) {
        throw UserError.usage(
            "deepspeed passes --local_rank, but a program that calls muster.elastic or is no Python"
                + " script starts before it has a rank; add --no_local_rank");
      }
      launch.command.add("--local_rank=${local_rank}");
    }
    flags.command().stream() // DeepSpeed expands no macros in the script's own arguments
        .skip(1)
        .map(word -> managed ? word : word.replaceAll("\\$(?=\\$|\\{?local_rank)", "\\$\\$"))
        .forEach(launch.command::add);
    for (var name : List.of(Launch.MODULE, Launch.NO_PYTHON)) {
      if (flags.given(name)) {
        launch.flags.put(name, null);
      }
    }
  }

  /** Muster's launcher starts an unchanged script once it has a rank, and fills in the macro. */
  private static boolean startsWithRank(DeepSpeedFlags flags) {
    var program = flags.command().getFirst();
    var command = flags.given(Launch.NO_PYTHON) ? List.of(program) : List.of("python", program);
    return ElasticCommand.isUnchangedScript(command);
  }

  /** Returns the hosts that are listed. Scripts pass /dev/null or nothing to list none. */
  private static Optional<HostSlots> hostfile(DeepSpeedFlags flags) {
    var file =
        flags.given("--hostfile")
            ? flags.text("--hostfile").map(name -> Path.of(UserPath.expand(name)))
            : Optional.of(DEFAULT_HOSTFILE).filter(Files::isRegularFile);
    return file.filter(name -> !name.equals(Path.of("/dev/null"))).map(HostSlots::read);
  }

  private static boolean filters(DeepSpeedFlags flags) {
    return flags.text("--include").or(() -> flags.text("--exclude")).isPresent();
  }

  private static HostSlots select(HostSlots pool, DeepSpeedFlags flags) {
    var include = flags.text("--include");
    var exclude = flags.text("--exclude");
    int nodes = flags.number("--num-nodes");
    int gpus = flags.number("--num-gpus");
    if (include.isPresent() && exclude.isPresent() || filters(flags) && (nodes > 0 || gpus > 0)) {
      throw UserError.usage(
          "choose the GPUs in one way only: --include, --exclude, or --num_nodes and --num_gpus");
    }
    return include
        .map(pool::include)
        .or(() -> exclude.map(pool::exclude))
        .orElseGet(() -> pool.limit(nodes, gpus));
  }

  /** Returns the variables of one host. Its own choice of GPUs stays, unless flags name slots. */
  private static Map<String, String> variables(
      HostSlots pool, int index, DeepSpeedFlags flags, boolean gpusChosen) {
    var slots = pool.of(index);
    var variables = new LinkedHashMap<String, String>();
    variables.put("LOCAL_SIZE", "" + slots.size());
    variables.put("CROSS_SIZE", "" + pool.hosts().size());
    if (flags.text("--include").filter(filter -> filter.contains(":")).isPresent()
        || !gpusChosen && (filters(flags) || pool.hosts().size() == 1)) {
      variables.put(DEVICES, slots.stream().map(String::valueOf).collect(joining(",")));
    }
    variables.put("CROSS_RANK", "" + index);
    return variables;
  }

  private void overSsh(HostSlots pool, DeepSpeedFlags flags, Launch launch) {
    var entries = new ArrayList<String>();
    for (int index = 0; index < pool.hosts().size(); index++) {
      var host = pool.hosts().get(index);
      entries.add(host.replaceFirst("([^@]*:.*)", "[$1]") + ":" + pool.of(index).size());
      var flag = SshFlags.HOST_VARIABLE + "=" + index + ":";
      variables(pool, index, flags, false)
          .forEach((name, value) -> launch.repeated.add(flag + name + "=" + value));
    }
    launch.flags.put(Launch.HOSTS, String.join(",", entries));
    if (flags.number("--ssh-port") > 0) {
      launch.flags.put("--ssh", "ssh -p " + flags.number("--ssh-port"));
    }
    exportedVariables()
        .forEach((name, value) -> launch.repeated.add("--forward=" + name + "=" + value));
  }

  private void thisHost(HostSlots pool, DeepSpeedFlags flags, Launch launch) {
    if (flags.text("--exclude").isPresent() && !environment.getOrDefault(DEVICES, "").isEmpty()) {
      throw UserError.usage("--exclude and " + DEVICES + " both choose GPUs; use only one of them");
    }
    var hosts = pool.hosts();
    int rank = nodeRank(hosts, flags);
    launch.flags.put(Launch.RANKS, "" + pool.of(rank).size());
    launch.environment.putAll(variables(pool, rank, flags, environment.containsKey(DEVICES)));
    if (hosts.size() > 1) {
      launch.flags.put(Launch.NODES, "" + hosts.size());
      launch.flags.put("--node-rank", "" + rank);
      launch.flags.put("--master-addr", hosts.getFirst());
    }
  }

  private int nodeRank(List<String> hosts, DeepSpeedFlags flags) {
    int given = flags.number("--node-rank");
    if (given >= hosts.size()) {
      throw UserError.usage("bad --node_rank: expected<" + hosts.size() + " actual=" + given);
    }
    if (given >= 0) {
      return given;
    }
    var own =
        IntStream.range(0, hosts.size()).filter(i -> isThisMachine.test(hosts.get(i))).toArray();
    if (own.length != 1) {
      throw UserError.usage(
          "this machine is %s of the hosts %s; run the line on each of them, or add --node_rank K"
              .formatted(own.length == 0 ? "none" : "more than one", String.join(", ", hosts)));
    }
    return own[0];
  }

  /** Returns the variables that DeepSpeed gives the ranks of hosts that it logs in to. */
  private Map<String, String> exportedVariables() {
    var variables = new LinkedHashMap<String, String>();
    var name = environment.getOrDefault("DS_ENV_FILE", ".deepspeed_env");
    var home = Path.of(environment.getOrDefault("HOME", UserPath.home()));
    for (var file : List.of(home.resolve(name), Path.of(name))) {
      if (Files.isRegularFile(file)) {
        for (var line : TextFile.lines(file, "variables of DeepSpeed")) {
          var pair = line.split("=", 2);
          if (pair.length == 2 && pair[0].strip().matches("\\w+")) {
            var value = pair[1].strip().replaceFirst("^([\"'])(.*)\\1$", "$2");
            variables.put(pair[0].strip(), value);
          } else if (!line.isEmpty()) {
            throw UserError.usage("bad line in " + file + ": expected=NAME=VALUE actual=" + line);
          }
        }
      }
    }
    var path = variables.getOrDefault("PYTHONPATH", environment.get("PYTHONPATH"));
    var here = Path.of("").toAbsolutePath().toString();
    variables.put("PYTHONPATH", path == null ? here : here + ":" + path);
    return variables;
  }
}
