package dev.muster.benchmarks.overhead;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.cli.process.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/** Starts jobs under equal conditions, each with its own network, process ids and shared memory. */
public final class Testbed {
  /** Several systems listen on every address, and DLRover kills orphans that it takes for ranks. */
  private static final List<String> ISOLATED =
      List.of(
          "setpriv",
          "--pdeathsig=KILL",
          "unshare",
          "--map-root-user",
          "--net",
          "--pid",
          "--fork",
          "--mount-proc",
          "--kill-child",
          "sh",
          "-ec");

  private static final String SETUP =
      "PATH=$PATH:/usr/sbin:/sbin ip link set lo up; mount -t tmpfs shm /dev/shm\n";
  private static final List<String> SCRIPTS =
      List.of(
          "observer.py",
          "workload.py",
          "loop.py",
          "loop_muster.py",
          "loop_dlrover.py",
          "loop_torchft.py",
          "fsdp.py",
          "fsdp_muster.py",
          "nvrx_inprocess.py",
          "with_trainer.py",
          "with_lightning.py",
          "with_accelerate.py",
          "with_deepspeed.py");

  private static final String LEVEL = "BENCH_LEVEL";
  private static final double QUIET_CORES = 0.25;

  private final Set<Workload.Model> prepared = new HashSet<>();
  private final String python;
  private final String muster;
  private final Path folder;
  private final Path scripts;
  private Map<String, String> othersHeap = Launch.UNTRIMMED_HEAP;
  private int jobs;

  /** Writes the scripts into the folder, which also gets the files of all jobs. */
  public Testbed(String python, String muster, Path folder) throws IOException {
    this.python = python;
    this.muster = muster;
    this.folder = folder;
    scripts = Files.createDirectories(folder.resolve("scripts"));
    for (var name : SCRIPTS) {
      Resources.copy(Testbed.class, name, scripts);
    }
  }

  /** Lets the systems other than Muster run with glibc's defaults, as their users do. */
  public void keepDefaultHeap() {
    othersHeap = Map.of();
  }

  /** Returns whether this user may create the namespaces of a job. */
  public static boolean canIsolate() {
    return Programs.output(isolated("true")).isPresent();
  }

  /** Starts plain torchrun, whose processes share no memory. */
  Job startBaseline(Workload workload) throws IOException, InterruptedException {
    return new Job(builder(Contender.BASELINE, workload), job -> Memory.of(job.privateBytes()));
  }

  /** Starts Muster at one of its two levels, without measuring its memory. */
  Job startMuster(Workload workload, boolean isElastic) throws IOException, InterruptedException {
    var builder = builder(Contender.MUSTER, workload);
    builder.environment().computeIfPresent(LEVEL, (_, flag) -> isElastic ? flag : "");
    return new Job(builder, _ -> Memory.of(0));
  }

  /** Starts a job, whose memory is the host's growth apart from this JVM and the other jobs. */
  Job start(Contender contender, Workload workload, Job... others)
      throws IOException, InterruptedException {
    var builder = builder(contender, workload);
    var before = hostMemoryWithout(others);
    return new Job(builder, _ -> hostMemoryWithout(others).minus(before));
  }

  /** Starts a job where an earlier one ran, so that Muster knows the script's imports. */
  Job startAgain(Contender contender, Workload workload, Path home)
      throws IOException, InterruptedException {
    var builder = builder(contender, workload);
    Files.move(home, builder.directory().toPath().resolve("earlier"));
    return new Job(builder.directory(Files.createDirectory(home).toFile()), _ -> Memory.of(0));
  }

  /**
   * Waits until a paused job has its spare and is idle, but gives up before any hang detection
   * would fire. Returns whether the job has settled.
   */
  static boolean settle(Contender contender, Job job) throws IOException, InterruptedException {
    // Muster's preload parent catches up a few seconds after the ranks' last import.
    int needed = contender == Contender.MUSTER ? 6 : 1;
    int quiet = 0;
    for (int second = 0; second < 40 && quiet < needed; second++) {
      var before = job.cpu();
      Thread.sleep(Duration.ofSeconds(1));
      job.findProcesses();
      quiet = job.cpu().minus(before).all() < QUIET_CORES && contender.isReady(job) ? quiet + 1 : 0;
    }
    return quiet == needed;
  }

  private static Memory hostMemoryWithout(Job... others) {
    long own = Procfs.privateBytes(List.of(ProcessHandle.current()));
    return Procfs.hostMemory()
        .minus(Memory.of(own + Stream.of(others).mapToLong(Job::privateBytes).sum()));
  }

  private ProcessBuilder builder(Contender contender, Workload workload)
      throws IOException, InterruptedException {
    if (!prepared.contains(workload.model)) {
      run(
          command(List.of(python, "workload.py"), scripts, workload),
          folder.resolve("download.log"),
          "loading " + workload.model.key());
      prepared.add(workload.model);
    }
    var home = Files.createDirectory(folder.resolve(++jobs + "-" + workload + "-" + contender));
    var builder = command(isolated(contender.script(workload)), home, workload).builder();
    var variables = builder.environment();
    variables.putAll(
        Map.of("PYTHON_EXEC", python, "BENCH_MUSTER", muster, "BENCH_SCRIPTS", scripts.toString()));
    variables.putAll(
        Map.of("HF_HUB_OFFLINE", "1", "GLOO_SOCKET_IFNAME", "lo", "OMP_NUM_THREADS", "1"));
    variables.put(LEVEL, "--elastic");
    variables.put("XDG_STATE_HOME", home.resolve("state").toString());
    variables.put(
        "BENCH_SAVE_EVERY", "" + (contender.needsCheckpoints(workload) ? Contender.SAVE_EVERY : 0));
    if (contender != Contender.MUSTER) {
      variables.putAll(othersHeap);
    }
    if (contender.needsPackages()) {
      var packages = PeerPackages.install(contender, python).toString();
      variables.put("BENCH_PACKAGES", packages);
      variables.merge("PYTHONPATH", packages, (users, peers) -> peers + ":" + users);
    }
    return builder;
  }

  private static Launch command(List<String> words, Path home, Workload workload) {
    var launch = Launch.of(words).in(home).env("BENCH_MODEL", workload.model.key());
    launch.builder().environment().remove("PYTHONDONTWRITEBYTECODE"); // each restart would compile
    return launch.env("HF_HUB_DISABLE_TELEMETRY", 1).env("CUDA_VISIBLE_DEVICES", "");
  }

  /** The last line keeps the shell as process 1, which reaps orphans. */
  static List<String> isolated(String script) {
    return Stream.concat(ISOLATED.stream(), Stream.of(SETUP + script + "\nexit")).toList();
  }

  static void run(Launch launch, Path log, String what) throws IOException, InterruptedException {
    if (launch.start(log).waitFor() != 0) {
      throw new IOException(what + " failed; see " + log);
    }
  }
}
