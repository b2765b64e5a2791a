package dev.muster.benchmarks.torchrun;

import dev.muster.cli.process.ForkParents;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.process.ProcessMemory;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;

/** A script under one launcher, whose ranks are killed one after the other. One thread. */
public final class KilledScript implements AutoCloseable {
  /** The name of the script that trains a {@link ModelSize}. */
  public static final String SIZED = "sized.py";

  private static final long LOOK_NS = TimeUnit.MILLISECONDS.toNanos(2);
  private static final long SIZED_LOOK_NS =
      TimeUnit.MILLISECONDS.toNanos(20); // ranks need the cores
  private static final long SIZED_PATIENCE_NS = TimeUnit.MINUTES.toNanos(5);
  private static final long PATIENCE_NS = TimeUnit.MINUTES.toNanos(2);
  private static final int SETTLED_STEPS = 10;
  private static final double NS_PER_SECOND = 1e9;

  /**
   * A new store for each attempt. In the shared one, the restarted ranks of PyTorch 2.13 find the
   * addresses of the dead ranks and never connect.
   */
  public static final Map<String, String> UNSHARED_STORE =
      Map.of("TORCH_DISABLE_SHARE_RDZV_TCP_STORE", "1");

  private final Process launcher;
  private final StepLogs logs;
  private final Look ready;
  private final HostMemory memory;
  private int firstKilled = Integer.MAX_VALUE; // an attempt

  private KilledScript(Process launcher, StepLogs logs, Look ready, HostMemory memory) {
    this.memory = memory;
    this.launcher = launcher;
    this.logs = logs;
    this.ready = ready;
  }

  /**
   * @param folder new, for all that is written
   * @param extra flags of this torchrun
   */
  public static KilledScript underTorchrun(
      String python, Path folder, int ranks, int port, List<String> extra) throws IOException {
    var command = torchrun(python, folder, ranks, port, extra);
    return start(List.of("steps.py"), command, UNSHARED_STORE, folder, ranks, () -> true);
  }

  /** Starts a script that saves every 10 steps and resumes from there. */
  public static KilledScript underTorchrun(
      String python, Path folder, int ranks, int port, List<String> extra, ModelSize size)
      throws IOException {
    var script = List.of(SIZED, "torchrun", "" + size.layers());
    var command = torchrun(python, folder, ranks, port, extra);
    return start(script, command, UNSHARED_STORE, folder, ranks, () -> true);
  }

  private static List<String> torchrun(
      String python, Path folder, int ranks, int port, List<String> extra) {
    var command =
        new ArrayList<>(List.of(python, "-m", "torch.distributed.run", "--rdzv_backend", "c10d"));
    command.addAll(List.of("--rdzv_endpoint", "127.0.0.1:" + port, "--rdzv_id", "bench"));
    command.addAll(List.of("--nproc_per_node", "" + ranks, "--max_restarts", "1000"));
    command.addAll(List.of("--monitor_interval", "0.1")); // the default since PyTorch 2.3
    command.addAll(List.of("--log_dir", folder.resolve("logs").toString()));
    command.addAll(extra);
    return command;
  }

  /**
   * Starts a stock script.
   *
   * @param folder new, for all that is written
   * @param preload whether a parent is there each time before a rank is killed; otherwise none ever
   */
  public static KilledScript underMuster(String python, Path folder, int ranks, boolean preload)
      throws IOException {
    var command = muster(folder, ranks);
    command.add("-Dmuster.job.max-kills-without-progress=0"); // each attempt begins at step 1
    command.add(preload ? "--preload" : "--no-preload");
    Look ready = () -> !preload || hasParent(folder);
    return start(List.of("steps.py"), command, Map.of("PYTHON_EXEC", python), folder, ranks, ready);
  }

  private static boolean hasParent(Path folder) throws IOException {
    return !ForkParents.of(new RunFolder(folder.resolve("run"))).isEmpty();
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
    var command = muster(folder, ranks);
    command.addAll(List.of("--elastic", "--preload", "--spares", "" + spares));
    var progress = new RunFolder(folder.resolve("run")).progress();
    Look warm =
        () ->
            hasParent(folder)
                && RunFiles.read(progress, Progress.class)
                    .filter(p -> p.spares() >= spares)
                    .isPresent();
    return start(script, command, Map.of("PYTHON_EXEC", python), folder, ranks, warm);
  }

  private static List<String> muster(Path folder, int ranks) {
    var run = folder.resolve("run").toAbsolutePath().toString();
    return new ArrayList<>(
        JavaCommand.service("run", "--run-dir", run, "--nproc-per-node", "" + ranks));
  }

  /** Copies a script of this package into the folder, and returns its path. */
  public static Path write(String name, Path folder) throws IOException {
    var script = folder.resolve(name);
    try (var resource = KilledScript.class.getResourceAsStream(name)) {
      Files.copy(resource, script);
    }
    return script;
  }

  private static KilledScript start(
      List<String> nameAndArguments,
      List<String> command,
      Map<String, String> environment,
      Path folder,
      int ranks,
      Look ready)
      throws IOException {
    var steps = Files.createDirectories(folder.resolve("steps"));
    command.add(write(nameAndArguments.getFirst(), folder).toString());
    command.addAll(nameAndArguments.subList(1, nameAndArguments.size()));
    command.add(steps.toString());
    var memory = new HostMemory();
    var builder =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(folder.resolve("launcher.log").toFile());
    builder.environment().putAll(environment);
    return new KilledScript(builder.start(), new StepLogs(steps, ranks), ready, memory);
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
    ProcessHandle.of(logs.pid(attempt, rank)).ifPresent(ProcessHandle::destroyForcibly);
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
    if (!awaitSized(() -> logs.lastStep(logs.newest()) >= step && ready.look())) {
      return OptionalDouble.empty();
    }
    int attempt = logs.newest();
    firstKilled = Math.min(firstKilled, attempt);
    long killedNs = System.nanoTime();
    ProcessHandle.of(logs.pid(attempt, rank)).ifPresent(ProcessHandle::destroyForcibly);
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
    return logs.newest() >= 0 && logs.reached(logs.newest(), SETTLED_STEPS) && ready.look();
  }

  private interface Look {
    boolean look() throws IOException;
  }

  private boolean awaitSized(Look look) throws IOException {
    Look sampling =
        () -> {
          memory.sample();
          return look.look();
        };
    return await(sampling, SIZED_LOOK_NS, SIZED_PATIENCE_NS);
  }

  private boolean await(Look look) throws IOException {
    return await(look, LOOK_NS, PATIENCE_NS);
  }

  private boolean await(Look look, long lookNs, long patienceNs) throws IOException {
    long deadlineNs = System.nanoTime() + patienceNs;
    while (launcher.isAlive() && System.nanoTime() - deadlineNs < 0) {
      if (look.look()) {
        return true;
      }
      LockSupport.parkNanos(lookNs);
    }
    return false;
  }

  /** Of all its processes that are no JVM; what several share counts once. */
  public long memoryBytes() {
    return launcher
        .descendants()
        .filter(process -> process.info().command().filter(c -> c.endsWith("/java")).isEmpty())
        .flatMap(process -> ProcessMemory.of(process.pid()).stream())
        .mapToLong(ProcessMemory::proportionalBytes)
        .sum();
  }

  @Override
  public void close() {
    end(launcher);
  }

  /** Ends a launcher and its ranks. */
  public static void end(Process launcher) {
    var children = launcher.descendants().toList();
    launcher.destroy();
    try {
      if (!launcher.waitFor(1, TimeUnit.MINUTES)) {
        launcher.destroyForcibly();
      }
      children.forEach(ProcessHandle::destroyForcibly);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new UncheckedIOException(new IOException("interrupted while a launcher ended", e));
    }
  }
}
