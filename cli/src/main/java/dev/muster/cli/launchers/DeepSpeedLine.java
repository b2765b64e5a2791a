package dev.muster.cli.launchers;

import static java.util.stream.Collectors.joining;

import dev.muster.cli.UserError;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.protocol.job.UserPath;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * A line of the {@code deepspeed} launcher. DeepSpeed logs in to the hosts of its hostfile; with
 * Muster the same line is run on each of them, and the hostfile gives each its place.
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

  private static final List<String> OF_REMOTE_START =
      List.of("--launcher", "--launcher-args", "--ssh-port", "--force-multi");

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
    var pool = select(listed.orElse(HostSlots.local(here)), flags);
    slots(pool, flags, launch);
    launch.ranksTyped = listed.isPresent() || filters(flags) || flags.number("--num-gpus") > 0;
    if (pool.hosts().size() > 1) {
      severalHosts(pool.hosts(), flags, launch);
    } else {
      nodeRank(pool.hosts(), flags);
      launch.environment.put("CROSS_RANK", "0");
    }
    flags
        .text("--enable-each-rank-log")
        .filter(folder -> !folder.equals("None"))
        .ifPresent(folder -> launch.flags.put("--log-dir", folder));
    for (var name : OF_REMOTE_START.stream().filter(flags::given).toList()) {
      launch.notes.add(
          "ignored: " + DeepSpeedFlags.spelled(name) + ", Muster does not log in to other hosts");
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
      if (managed) {
        throw UserError.usage(
            "deepspeed passes --local_rank to the script, but with --elastic a process starts"
                + " before it has a rank; leave out --elastic, or add --no_local_rank if the"
                + " script reads LOCAL_RANK");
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

  /** Returns the hosts that are listed. Scripts pass /dev/null or nothing to list none. */
  private static Optional<HostSlots> hostfile(DeepSpeedFlags flags) {
    var file =
        flags.given("--hostfile")
            ? flags.text("--hostfile").map(name -> Path.of(UserPath.expand(name)))
            : Optional.of(DEFAULT_HOSTFILE).filter(Files::isRegularFile);
    var pool = file.filter(name -> !name.equals(Path.of("/dev/null"))).map(HostSlots::read);
    if (pool.isPresent() && pool.get().hosts().isEmpty()) {
      throw UserError.usage(
          "the hostfile lists no host: file=" + file.get() + "; add a line NAME slots=N for each");
    }
    return pool;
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

  /** A choice of GPUs that the user has made in the environment stays, unless flags name slots. */
  private void slots(HostSlots pool, DeepSpeedFlags flags, Launch launch) {
    var slots = pool.common();
    launch.flags.put(Launch.RANKS, "" + slots.size());
    launch.environment.put("LOCAL_SIZE", "" + slots.size());
    launch.environment.put("CROSS_SIZE", "" + pool.hosts().size());
    var visible = environment.getOrDefault(DEVICES, "");
    if (flags.text("--exclude").isPresent() && !visible.isEmpty()) {
      throw UserError.usage("--exclude and " + DEVICES + " both choose GPUs; use only one of them");
    }
    if (flags.text("--include").filter(filter -> filter.contains(":")).isPresent()
        || !environment.containsKey(DEVICES) && (filters(flags) || pool.hosts().size() == 1)) {
      launch.environment.put(DEVICES, slots.stream().map(String::valueOf).collect(joining(",")));
    }
  }

  private void severalHosts(List<String> hosts, DeepSpeedFlags flags, Launch launch) {
    var everywhere = "run this same line on each of " + String.join(", ", hosts);
    if (environment.getOrDefault("MUSTER_TOKEN", "").isEmpty()) {
      throw UserError.usage(
          "Muster does not log in to the hosts of a hostfile: create a token with muster token,"
              + " set MUSTER_TOKEN to it, and "
              + everywhere);
    }
    int rank = nodeRank(hosts, flags);
    launch.flags.put(Launch.NODES, "" + hosts.size());
    launch.flags.put("--node-rank", "" + rank);
    launch.flags.put("--master-addr", flags.text("--master-addr").orElse(hosts.getFirst()));
    flags.text("--master-port").ifPresent(port -> launch.flags.put("--master-port", port));
    if (!flags.given("--no-ssh")) {
      launch.notes.add("this is node %d of the hostfile; %s".formatted(rank, everywhere));
      exportedVariables(launch);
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

  /** Adds the variables that DeepSpeed gives the ranks of hosts that it logs in to. */
  private void exportedVariables(Launch launch) {
    var name = environment.getOrDefault("DS_ENV_FILE", ".deepspeed_env");
    var home = Path.of(environment.getOrDefault("HOME", UserPath.home()));
    for (var file : List.of(home.resolve(name), Path.of(name))) {
      if (Files.isRegularFile(file)) {
        for (var line : TextFile.lines(file, "variables of DeepSpeed")) {
          var pair = line.split("=", 2);
          if (pair.length == 2 && pair[0].strip().matches("\\w+")) {
            var value = pair[1].strip().replaceFirst("^([\"'])(.*)\\1$", "$2");
            launch.environment.put(pair[0].strip(), value);
          } else if (!line.isEmpty()) {
            throw UserError.usage("bad line in " + file + ": expected=NAME=VALUE actual=" + line);
          }
        }
      }
    }
    var path = launch.environment.getOrDefault("PYTHONPATH", environment.get("PYTHONPATH"));
    var here = Path.of("").toAbsolutePath().toString();
    launch.environment.put("PYTHONPATH", path == null ? here : here + ":" + path);
  }
}
