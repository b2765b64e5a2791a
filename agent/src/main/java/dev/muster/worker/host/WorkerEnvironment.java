package dev.muster.worker.host;

import dev.muster.protocol.Generation;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Macros;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.message.ToAgent.Place;
import dev.muster.protocol.run.StoredJob;
import dev.muster.state.storage.Storages;
import dev.muster.worker.link.FreePort;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Environment variables of workers: docs/internals/worker-protocol.md for managed workers, and
 * torchrun's variables for unmanaged commands. The job's own variables take precedence. One thread.
 */
final class WorkerEnvironment {
  static final int FIRST_PORT = 20_000;
  static final int PORTS = 10_000;

  private static final String PYTHON_PATH = "PYTHONPATH";
  private static final String HASH_SEED = "PYTHONHASHSEED";
  private static final String NCCL_CONF = "NCCL_CONF_FILE";
  private static final String CUDA_DEVICES = "CUDA_VISIBLE_DEVICES";
  private static final String HIP_DEVICES = "HIP_VISIBLE_DEVICES"; // on ROCm it overrides CUDA's

  private final Map<String, String> inherited;
  private final Path python;
  private final Optional<String> card;
  private final NcclInterface nccl;
  private Generation portOf = Generation.NONE;
  private int port;

  /**
   * Creates the environment for a host's workers.
   *
   * @param inherited the variables that workers inherit from this process
   * @param python folder of the package that scripts import; null: none
   */
  WorkerEnvironment(Map<String, String> inherited, Path python) {
    this(inherited, python, Optional.empty());
  }

  /**
   * Creates the environment with the network interface of the run.
   *
   * @param card the interface on which gloo and NCCL listen; empty: they choose
   */
  WorkerEnvironment(Map<String, String> inherited, Path python, Optional<String> card) {
    this.inherited = inherited;
    this.python = python;
    this.card = card;
    this.nccl = new NcclInterface(inherited);
  }

  /**
   * Names the interface. Otherwise gloo takes the address of the host's name, which may be a
   * loopback or a public one.
   */
  private void interfaces(Map<String, String> all, JobSpec job) {
    card.ifPresent(name -> {
      putUnlessSet(all, "GLOO_SOCKET_IFNAME", name);
      var ofShell = inherited.getOrDefault(NCCL_CONF, "");
      if (!nccl.leftToNccl(name, job.worker().environment().getOrDefault(NCCL_CONF, ofShell))) {
        putUnlessSet(all, NcclInterface.VARIABLE, "=" + name); // "=": this exact name only
      }
    });
  }

  Map<String, String> managed(RunId run, WorkerId worker, Path socket, String token, JobSpec job) {
    var all = new LinkedHashMap<String, String>();
    all.put("MUSTER_RUN_ID", run.name());
    all.put("MUSTER_WORKER", worker.toString());
    if (!job.worker().ownGroups()) {
      ofJvm(all);
    } else if (job.workers() > 1) {
      threads(all);
    }
    if (job.worker().ownGroups()) {
      put(all, "TORCHELASTIC_MAX_RESTARTS", job.restartLimit());
      put(all, StoredJob.FIRST_WORLD_SIZE, job.workers()); // a resized job sets it itself
      all.put("MUSTER_START_SECONDS", Double.toString(job.startTimeoutNs() / 1e9));
    }
    interfaces(all, job);
    all.putAll(job.worker().environment());
    all.put("MUSTER_SOCKET", socket.toString());
    all.put("MUSTER_TOKEN", token);
    if (job.worker().ownGroups()) {
      addPython(all);
    }
    return all;
  }

  /** A replacement then iterates over a set in the same order as the process that it replaces. */
  void fixHashSeed(Map<String, String> all, String seed) {
    if (!all.containsKey(HASH_SEED)) {
      putUnlessSet(all, HASH_SEED, seed);
    }
  }

  /** A Java trainer opens the run's files, and needs the locale with which this JVM finds them. */
  private void ofJvm(Map<String, String> all) {
    threads(all);
    if (inherited.containsKey("LC_ALL")) {
      all.put("LC_ALL", inherited.get("LC_ALL"));
    }
  }

  /** Libraries that take every core for every rank make all ranks slow. */
  private void threads(Map<String, String> all) {
    putUnlessSet(all, "OMP_NUM_THREADS", "1");
    putUnlessSet(all, "OPENBLAS_NUM_THREADS", "1");
  }

  /**
   * Returns all variables that torchrun sets, and those that a rank needs to report its steps.
   *
   * @param logs folder of this process
   */
  Map<String, String> plain(
      RunId run, WorkerId worker, Path socket, String token, Place place, Path logs, JobSpec job) {
    var all = new LinkedHashMap<String, String>();
    all.put("MUSTER_RUN_ID", run.name());
    all.put("MUSTER_WORKER", worker.toString());
    all.put("MUSTER_SOCKET", socket.toString());
    all.put("MUSTER_TOKEN", token);
    all.put("MUSTER_GENERATION", Long.toString(place.generation().number()));
    all.put("MUSTER_PLAIN", token); // marks this process; children inherit the variables above
    put(all, "RANK", place.rank());
    localRank(place.localRank(), job, all);
    put(all, "WORLD_SIZE", place.worldSize());
    put(all, "LOCAL_WORLD_SIZE", place.localWorldSize());
    put(all, "GROUP_RANK", place.groupRank());
    put(all, "GROUP_WORLD_SIZE", place.groupWorldSize());
    all.put("ROLE_NAME", "default");
    put(all, "ROLE_RANK", place.rank());
    put(all, "ROLE_WORLD_SIZE", place.worldSize());
    put(all, "TORCHELASTIC_RESTART_COUNT", place.restarts());
    put(all, "TORCHELASTIC_MAX_RESTARTS", job.restartLimit());
    all.put("TORCHELASTIC_RUN_ID", run.name());
    all.put("TORCHELASTIC_ERROR_FILE", errorFile(logs).toString());
    all.put("TORCHELASTIC_SIGNALS_TO_HANDLE", "SIGTERM,SIGINT,SIGHUP,SIGQUIT");
    putUnlessSet(all, "TORCH_NCCL_ASYNC_ERROR_HANDLING", "1"); // else a dead peer is a hang
    putUnlessSet(all, "NCCL_ASYNC_ERROR_HANDLING", "1"); // its name before PyTorch 2.2
    if (place.localWorldSize() > 1) {
      putUnlessSet(all, "OMP_NUM_THREADS", "1"); // else each rank takes every core
    }
    store(run, place, all);
    if (!card.equals(Optional.of("lo"))) { // as under torchrun, it may form groups with other hosts
      interfaces(all, job);
    }
    all.putAll(job.worker().environment());
    addPython(all);
    return all;
  }

  /**
   * Adds Muster's package after the user's folders, so that the user's own copy takes precedence.
   */
  private void addPython(Map<String, String> all) {
    if (python != null) {
      var users = all.getOrDefault(PYTHON_PATH, inherited.getOrDefault(PYTHON_PATH, ""));
      all.put(PYTHON_PATH, users.isEmpty() ? "" + python : users + File.pathSeparator + python);
    }
  }

  /**
   * Makes the Python of an unmanaged rank load {@code muster_hooks}, which takes both variables out
   * of the script's environment again.
   *
   * @param hook folder of its {@code sitecustomize}
   */
  static void addFrameworkHooks(Map<String, String> all, Path hook, Path run, JobSpec job) {
    double stopSeconds = Math.min(job.graceNs(), job.stopWithinNs()) / 1e9;
    all.put("MUSTER_HOOKS", stopSeconds + ":" + run);
    all.merge(PYTHON_PATH, hook.toString(), (others, ours) -> ours + File.pathSeparator + others);
  }

  /**
   * Makes a script keep one run in its loggers, through {@code muster._loggers}. A rank notes what
   * it has logged in the checkpoint location, or in the run folder if the variable is empty.
   */
  static void addLoggerHooks(Map<String, String> all, JobSpec job) {
    if (ScriptStart.hooksLoggers(job.worker())) {
      var folder = job.checkpoint().folder();
      all.put("MUSTER_LOGGERS", folder.isEmpty() ? "" : Storages.absolute(folder));
    }
  }

  /** With a virtual local rank, each rank sees only its own GPU, as device 0. */
  private void localRank(int localRank, JobSpec job, Map<String, String> all) {
    if (!ScriptStart.of(job.worker()).virtualLocalRank()) {
      put(all, "LOCAL_RANK", localRank);
      return;
    }
    put(all, "LOCAL_RANK", 0);
    var variable = inherited.getOrDefault(HIP_DEVICES, "").isEmpty() ? CUDA_DEVICES : HIP_DEVICES;
    var visible = inherited.getOrDefault(variable, "").split(",");
    boolean named = inherited.containsKey(variable) && localRank < visible.length;
    all.put(variable, named ? visible[localRank].strip() : "" + localRank);
    all.put(CUDA_DEVICES, all.get(variable));
  }

  /**
   * Returns the variable that hides failed GPUs from a process. It overrides the job's own setting,
   * of which the sound GPUs are a part.
   *
   * @param place null for a managed worker
   */
  static Map<String, String> onlyGpus(List<String> sound, Place place, JobSpec job) {
    boolean one = place != null && ScriptStart.of(job.worker()).virtualLocalRank();
    var seen = one ? sound.stream().skip(place.localRank()).limit(1).toList() : sound;
    return Map.of(CUDA_DEVICES, String.join(",", seen));
  }

  /**
   * Program and arguments of a rank. The program itself is taken as it stands.
   *
   * @param place null: not known yet
   */
  static List<String> command(JobSpec.WorkerSpec worker, Place place) {
    if (place == null || !ScriptStart.of(worker).macros()) {
      return worker.command();
    }
    var values = Map.of("local_rank", Integer.toString(place.localRank()));
    var words = new ArrayList<>(worker.command());
    words.subList(1, words.size()).replaceAll(word -> Macros.fill(word, values));
    return words;
  }

  /** Returns the file for a script's fatal error ({@code torch.distributed.elastic}'s record). */
  static Path errorFile(Path logs) {
    return logs.resolve("error.json").toAbsolutePath();
  }

  /** The user's own setting reaches the process through the agent's environment. */
  private void putUnlessSet(Map<String, String> all, String key, String value) {
    if (!inherited.containsKey(key)) {
      all.put(key, value);
    }
  }

  /** Sets the address of the ranks' store, and whether the agent serves it. */
  private void store(RunId run, Place place, Map<String, String> all) {
    int colon = place.store().lastIndexOf(':');
    boolean served = colon >= 0 && !place.store().endsWith(":0");
    all.put("TORCHELASTIC_USE_AGENT_STORE", served ? "True" : "False"); // capitalised
    all.put(
        "MASTER_ADDR",
        colon >= 0
            ? place.store().substring(0, colon)
            : InetAddress.getLoopbackAddress().getHostAddress());
    all.put(
        "MASTER_PORT",
        served ? place.store().substring(colon + 1) : Integer.toString(port(run, place)));
  }

  private static void put(Map<String, String> all, String key, int value) {
    all.put(key, Integer.toString(value));
  }

  /**
   * Returns the same port for all ranks of a generation, and another for the next generation, so
   * that a late rank cannot reach the wrong group. On one node the port is any free port; on
   * several nodes, all agents compute the same port.
   */
  private int port(RunId run, Place place) {
    if (!place.generation().equals(portOf)) {
      portOf = place.generation();
      boolean allHere = place.localWorldSize() == place.worldSize();
      port = allHere ? freePort() : agreedPort(run, place.generation());
    }
    return port;
  }

  private static int agreedPort(RunId run, Generation generation) {
    return FIRST_PORT
        + Math.floorMod(run.name().hashCode() * 31 + Long.hashCode(generation.number()), PORTS);
  }

  private static int freePort() {
    try {
      return FreePort.pick();
    } catch (IOException e) {
      throw new IllegalStateException("no free port for MASTER_PORT", e);
    }
  }
}
