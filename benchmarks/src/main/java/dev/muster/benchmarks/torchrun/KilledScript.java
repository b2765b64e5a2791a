package dev.muster.benchmarks.torchrun;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.process.ProcessMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.OptionalDouble;
import java.util.OptionalLong;
import java.util.stream.IntStream;

/** A script under one launcher, whose ranks are killed one after the other. One thread. */
public final class KilledScript implements AutoCloseable {
  /** The name of the script that trains a {@link ModelSize}. */
  public static final String SIZED = "sized.py";

  private static final Wait WAIT = Wait.every(Duration.ofMillis(2), Duration.ofMinutes(2));
  private static final Wait SIZED_WAIT =
      Wait.every(Duration.ofMillis(20), Duration.ofMinutes(5)); // ranks need the cores
  private static final int SETTLED_STEPS = 10;
  private static final double NS_PER_SECOND = 1e9;

  private final Process launcher;
  private final StepLogs logs;
  private final Wait.Poll<Boolean> ready;
  private final HostMemory memory;
  private int firstKilled = Integer.MAX_VALUE; // an attempt

  private KilledScript(
      Process launcher, StepLogs logs, Wait.Poll<Boolean> ready, HostMemory memory) {
    this.memory = memory;
    this.launcher = launcher;
    this.logs = logs;
    this.ready = ready;
  }

  /**
   * Starts a stock script under torchrun.
   *
   * @param folder new, for all that is written
   * @param extra flags of this torchrun
   */
  public static KilledScript underTorchrun(
      String python, Path folder, int ranks, List<String> extra) throws IOException {
    var command = torchrun(python, folder, ranks, extra);
    return start(List.of("steps.py"), command, folder, ranks, () -> true);
  }

  /** Starts a script that saves every 10 steps and resumes from there. */
  public static KilledScript underTorchrun(
      String python, Path folder, int ranks, List<String> extra, ModelSize size)
      throws IOException {
    var script = List.of(SIZED, "torchrun", "" + size.layers());
    var command = torchrun(python, folder, ranks, extra).env(Launch.UNTRIMMED_HEAP);
    return start(script, command, folder, ranks, () -> true);
  }

  private static Launch torchrun(String python, Path folder, int ranks, List<String> extra)
      throws IOException {
    return Launch.torchrun(python)
        .with("--rdzv_backend", "c10d")
        .with("--rdzv_endpoint", "127.0.0.1:" + Launch.freePort(), "--rdzv_id", "bench")
        .with("--nproc_per_node", ranks, "--max_restarts", "1000")
        .with("--monitor_interval", "0.1") // the default since PyTorch 2.3
        .with("--log_dir", folder.resolve("logs"))
        .with(extra)
        .env(Launch.UNSHARED_STORE);
  }

  /**
   * Starts a stock script.
   *
   * @param folder new, for all that is written
   * @param preload whether a parent is there each time before a rank is killed; otherwise none ever
   */
  public static KilledScript underMuster(String python, Path folder, int ranks, boolean preload)
      throws IOException {
    var command = muster(python, folder, ranks);
    command.with("-Dmuster.job.max-kills-without-progress=0"); // each attempt begins at step 1
    command.with(preload ? "--preload" : "--no-preload");
    Wait.Poll<Boolean> ready = () -> !preload || Runs.isWarm(run(folder), 0);
    return start(List.of("steps.py"), command, folder, ranks, ready);
  }

  /**
   * The same loop with {@code muster.elastic}.
   *
   * @param folder new, for all that is written
   * @param spares that are warm again before the next rank is killed
   */
  public static KilledScript elastic(String python, Path folder, int ranks, int spares)
      throws IOException {
    return elastic(List.of("elastic_steps.py"), python, folder, ranks, spares);
  }

  /** Starts a model of this size under {@code muster.elastic}, with one spare. */
  public static KilledScript elastic(String python, Path folder, int ranks, ModelSize size)
      throws IOException {
    return elastic(List.of(SIZED, "elastic", "" + size.layers()), python, folder, ranks, 1);
  }

  private static KilledScript elastic(
      List<String> script, String python, Path folder, int ranks, int spares) throws IOException {
    var command = muster(python, folder, ranks);
    command.with("--elastic", "--preload", "--spares", spares);
    return start(script, command, folder, ranks, () -> Runs.isWarm(run(folder), spares));
  }

  private static Launch muster(String python, Path folder, int ranks) {
    return Launch.muster("run", "--run-dir", run(folder).root(), "--nproc-per-node", ranks)
        .python(python);
  }

  private static RunFolder run(Path folder) {
    return new RunFolder(folder.resolve("run").toAbsolutePath());
  }

  private static KilledScript start(
      List<String> nameAndArguments,
      Launch command,
      Path folder,
      int ranks,
      Wait.Poll<Boolean> ready)
      throws IOException {
    var steps = Files.createDirectories(folder.resolve("steps"));
    command.with(Resources.copy(KilledScript.class, nameAndArguments.getFirst(), folder));
    command.with(nameAndArguments.subList(1, nameAndArguments.size()));
    command.with(steps);
    var memory = new HostMemory();
    var launcher = command.start(folder.resolve("launcher.log"));
    return new KilledScript(launcher, new StepLogs(steps, ranks), ready, memory);
  }

  /**
   * SIGKILL to a rank once all have made some steps.
   *
   * @return seconds until rank 0 of a later attempt has made its first step; empty when the
   *     launcher has ended, or that does not come in two minutes
   */
  public OptionalDouble kill(int rank) throws IOException {
    if (!await(this::settled)) {
      return OptionalDouble.empty();
    }
    int attempt = logs.newest();
    long killedNs = System.nanoTime();
    Processes.kill(logs.pid(attempt, rank));
    if (!await(() -> logs.newest() > attempt && logs.firstStepNs(logs.newest()).isPresent())) {
      return OptionalDouble.empty();
    }
    long ns = logs.firstStepNs(logs.newest()).orElseThrow() - killedNs;
    return OptionalDouble.of(ns / NS_PER_SECOND);
  }

  /**
   * Sends SIGKILL to a rank once rank 0 has made this step.
   *
   * @return seconds until rank 0 of a later attempt has made a step that the killed one had not;
   *     empty when the launcher has ended, or that does not come in five minutes
   */
  public OptionalDouble killAfter(int step, int rank) throws IOException {
    if (!awaitSized(() -> logs.lastStep(logs.newest()) >= step && ready.read())) {
      return OptionalDouble.empty();
    }
    int attempt = logs.newest();
    firstKilled = Math.min(firstKilled, attempt);
    long killedNs = System.nanoTime();
    Processes.kill(logs.pid(attempt, rank));
    if (!awaitSized(() -> newStepNs(attempt).isPresent())) {
      return OptionalDouble.empty();
    }
    return OptionalDouble.of((newStepNs(attempt).orElseThrow() - killedNs) / NS_PER_SECOND);
  }

  private OptionalLong newStepNs(int killed) throws IOException {
    int newest = logs.newest();
    return newest > killed ? logs.endAfterNs(newest, logs.lastStep(killed)) : OptionalLong.empty();
  }

  /** Returns how long rank 0 took for each step before the first kill, from its third on. */
  public List<Double> undisturbedStepSeconds() throws IOException {
    var steps = logs.steps(firstKilled);
    return IntStream.range(2, steps.size())
        .mapToObj(i -> (steps.get(i).endNs() - steps.get(i - 1).endNs()) / NS_PER_SECOND)
        .toList();
  }

  /** Returns the most memory that the host lost to this launcher during {@link #killAfter}. */
  public long peakHostBytes() {
    return memory.peakBytes();
  }

  private boolean settled() throws IOException {
    return logs.newest() >= 0 && logs.reached(logs.newest(), SETTLED_STEPS) && ready.read();
  }

  private boolean awaitSized(Wait.Poll<Boolean> look) throws IOException {
    Wait.Poll<Boolean> sampling =
        () -> {
          memory.sample();
          return look.read();
        };
    return SIZED_WAIT.asLongAs(launcher::isAlive).until(sampling);
  }

  private boolean await(Wait.Poll<Boolean> look) throws IOException {
    return WAIT.asLongAs(launcher::isAlive).until(look);
  }

  /** Returns the memory of the launcher's non-JVM descendants; shared pages count once. */
  public long memoryBytes() {
    return launcher
        .descendants()
        .filter(process -> process.info().command().filter(c -> c.endsWith("/java")).isEmpty())
        .flatMap(process -> ProcessMemory.of(process.pid()).stream())
        .mapToLong(ProcessMemory::proportionalBytes)
        .sum();
  }

  @Override
  public void close() throws IOException {
    Processes.terminate(launcher);
  }
}
