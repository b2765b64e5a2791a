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
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** A script under one launcher, whose ranks are killed one after the other. One thread. */
public final class KilledScript implements AutoCloseable {
  private static final long LOOK_NS = TimeUnit.MILLISECONDS.toNanos(2);
  private static final long PATIENCE_NS = TimeUnit.MINUTES.toNanos(2);
  private static final int SETTLED_STEPS = 10;
  private static final double NS_PER_SECOND = 1e9;

  /**
   * A new store for each attempt. In the shared one, the restarted ranks of PyTorch 2.13 find the
   * addresses of the dead ranks and never connect.
   */
  private static final Map<String, String> UNSHARED_STORE =
      Map.of("TORCH_DISABLE_SHARE_RDZV_TCP_STORE", "1");

  private final Process launcher;
  private final StepLogs logs;
  private final Look ready;

  private KilledScript(Process launcher, StepLogs logs, Look ready) {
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
    var command =
        new ArrayList<>(List.of(python, "-m", "torch.distributed.run", "--rdzv_backend", "c10d"));
    command.addAll(List.of("--rdzv_endpoint", "127.0.0.1:" + port, "--rdzv_id", "bench"));
    command.addAll(List.of("--nproc_per_node", "" + ranks, "--max_restarts", "1000"));
    command.addAll(List.of("--monitor_interval", "0.1")); // the default since PyTorch 2.3
    command.addAll(List.of("--log_dir", folder.resolve("logs").toString()));
    command.addAll(extra);
    return start("steps.py", command, UNSHARED_STORE, folder, ranks, () -> true);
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
    return start("steps.py", command, Map.of("PYTHON_EXEC", python), folder, ranks, ready);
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
    var command = muster(folder, ranks);
    command.addAll(List.of("--elastic", "--preload", "--spares", "" + spares));
    var progress = new RunFolder(folder.resolve("run")).progress();
    Look warm =
        () ->
            hasParent(folder)
                && RunFiles.read(progress, Progress.class)
                    .filter(p -> p.spares() >= spares)
                    .isPresent();
    return start("elastic_steps.py", command, Map.of("PYTHON_EXEC", python), folder, ranks, warm);
  }

  private static List<String> muster(Path folder, int ranks) {
    var run = folder.resolve("run").toAbsolutePath().toString();
    return new ArrayList<>(
        JavaCommand.service("run", "--run-dir", run, "--nproc-per-node", "" + ranks));
  }

  private static KilledScript start(
      String name,
      List<String> command,
      Map<String, String> environment,
      Path folder,
      int ranks,
      Look ready)
      throws IOException {
    var steps = Files.createDirectories(folder.resolve("steps"));
    var script = folder.resolve(name);
    try (var resource = KilledScript.class.getResourceAsStream(name)) {
      Files.copy(resource, script);
    }
    command.addAll(List.of(script.toString(), steps.toString()));
    var builder =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(folder.resolve("launcher.log").toFile());
    builder.environment().putAll(environment);
    return new KilledScript(builder.start(), new StepLogs(steps, ranks), ready);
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

  private boolean settled() throws IOException {
    return logs.newest() >= 0 && logs.reached(logs.newest(), SETTLED_STEPS) && ready.look();
  }

  private interface Look {
    boolean look() throws IOException;
  }

  private boolean await(Look look) throws IOException {
    long deadlineNs = System.nanoTime() + PATIENCE_NS;
    while (launcher.isAlive() && System.nanoTime() - deadlineNs < 0) {
      if (look.look()) {
        return true;
      }
      LockSupport.parkNanos(LOOK_NS);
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

  /** Ends the launcher and its ranks. */
  @Override
  public void close() {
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
