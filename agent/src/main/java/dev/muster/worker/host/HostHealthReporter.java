package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.process.ExternalCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells the master every few seconds what this host says of its clock, its memory and its GPUs, and
 * the agent which GPUs have failed. On a thread of its own, since a driver in trouble may not
 * answer for long; nothing waits for it.
 */
final class HostHealthReporter {
  private static final Logger LOG = LoggerFactory.getLogger(HostHealthReporter.class);
  private static final long EVERY_SECONDS = 10;
  private static final long KIB = 1024;

  private final NodeId node;
  private final Supplier<Map<WorkerId, Long>> pids;
  private final Optional<Path> nvidia = ExternalCommand.find("nvidia-smi");
  private final Consumer<ToMaster.HostFigures> master;
  private final Consumer<AgentEvent> agent;
  private final Consumer<String> user;
  private final AtomicBoolean checkPending = new AtomicBoolean();
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("vitals").factory());
  private final Executor memoryThread =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("gpu-memory").factory());
  private volatile GpuHealth gpus; // null before the first check
  private boolean foundGpus;
  private boolean broken; // told once

  /**
   * Reports nothing before {@link #start}.
   *
   * @param pids supplies the process ids of the running workers
   * @param agent receives the status of the GPUs
   * @param user receives what the environment has switched off
   */
  HostHealthReporter(
      NodeId node,
      Supplier<Map<WorkerId, Long>> pids,
      Consumer<ToMaster.HostFigures> master,
      Consumer<AgentEvent> agent,
      Consumer<String> user) {
    this.node = node;
    this.pids = pids;
    this.master = master;
    this.agent = agent;
    this.user = user;
  }

  /** Until this JVM ends. */
  void start() {
    checkGpusSoon();
    thread.scheduleWithFixedDelay(this::look, 1, EVERY_SECONDS, TimeUnit.SECONDS);
  }

  /** Checks the GPUs out of turn, because a rank has failed. Any thread. */
  void checkGpusSoon() {
    if (nvidia.isPresent() && !checkPending.getAndSet(true)) {
      thread.execute(() -> {
        checkPending.set(false);
        checkGpus();
      });
    }
  }

  private void look() {
    try {
      master.accept(figures(nvidia.isPresent() ? checkGpus() : List.of()));
    } catch (IOException | RuntimeException failed) {
      logOnce(failed);
    }
  }

  private void logOnce(Exception failed) {
    if (!broken) {
      LOG.info("cannot report all health metrics of this host: cause={}", failed.toString());
    }
    broken = true;
  }

  private ToMaster.HostFigures figures(List<ToMaster.Gpu> ofGpus) throws IOException {
    var memory = Path.of("/proc/meminfo");
    var workers =
        pids.get().entrySet().stream()
            .map(one -> new ToMaster.WorkerMemory(one.getKey(), resident(one.getValue())))
            .toList();
    return new ToMaster.HostFigures(
        node,
        System.currentTimeMillis(),
        bytes(memory, "MemTotal:"),
        bytes(memory, "MemAvailable:"),
        workers,
        ofGpus);
  }

  /** Memory comes first, so that its first reading precedes what ranks allocate. */
  private List<ToMaster.Gpu> checkGpus() {
    if (gpus == null) {
      gpus = new GpuHealth(nvidia.orElseThrow());
    }
    gpus.readMemory(
        (uuid, memory) -> agent.accept(new AgentEvent.GpuMemoryRead(uuid, memory, false)));
    var visible = System.getenv("CUDA_VISIBLE_DEVICES");
    var report =
        gpus.check(System.getenv(), all -> agent.accept(new AgentEvent.GpusChecked(all, visible)));
    if (!foundGpus && !report.gpus().isEmpty()) {
      foundGpus = true;
      report.xidProblem().ifPresent(user);
    }
    return report.figures();
  }

  /** Reads a GPU that has been reported before. A recovery waits for it, but not for a check. */
  void readMemorySoon(String uuid) {
    memoryThread.execute(
        () -> agent.accept(new AgentEvent.GpuMemoryRead(uuid, gpus.memory(uuid), true)));
  }

  private static long resident(long pid) {
    try {
      return bytes(Path.of("/proc", Long.toString(pid), "status"), "VmRSS:");
    } catch (IOException gone) {
      return 0;
    }
  }

  /** Returns the bytes in a line such as {@code VmRSS: 1234 kB}, or 0 if there is no such line. */
  private static long bytes(Path file, String name) throws IOException {
    for (var line : Files.readAllLines(file)) {
      if (line.startsWith(name)) {
        return KIB * Long.parseLong(line.substring(name.length()).replace("kB", "").strip());
      }
    }
    return 0;
  }
}
