package dev.muster.worker.host;

import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.GpuMemory;
import dev.muster.worker.agent.GpuStatus;
import dev.muster.worker.process.ExternalCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.slf4j.LoggerFactory;

/**
 * Asks {@code nvidia-smi}, NVML and the kernel's log about this host's NVIDIA GPUs. Containers and
 * many hosts forbid the log, so Xids also come from NVML's events. One thread, unless stated.
 */
public final class GpuHealth implements AutoCloseable {
  private static final String LOG_SOURCE = "dmesg";
  private static final Duration CALL_LIMIT = Duration.ofSeconds(5);

  /** Without persistence mode, the driver first initializes each GPU. */
  private static final Duration START_LIMIT = Duration.ofMinutes(1);

  private final Path smi;
  private final String dmesg;
  private final Optional<Nvml> nvml;
  private final Gpus gpus;
  private final DriverCalls queries;
  private final DriverCalls events = new DriverCalls(CALL_LIMIT); // may tell why queries hang
  private final Queue<Map.Entry<String, Integer>> xids = new ConcurrentLinkedQueue<>();
  private final List<String> xidSources = new ArrayList<>();
  private final List<String> obstacles = new ArrayList<>();
  private boolean checked;
  private boolean unanswered; // logged once

  /**
   * The result of a check.
   *
   * @param gpus those that the environment leaves visible, in CUDA's order
   * @param figures the metrics of all GPUs
   * @param xidSources from which Xids can be read here
   * @param xidProblem the cause and a remedy, if there is no such source
   */
  public record Report(
      List<GpuStatus> gpus,
      List<ToMaster.Gpu> figures,
      List<String> xidSources,
      Optional<String> xidProblem) {}

  GpuHealth(Path smi) {
    this(smi, LOG_SOURCE, Nvml.LIBRARY, CALL_LIMIT);
  }

  GpuHealth(Path smi, String dmesg, String library, Duration queryLimit) {
    this.smi = smi;
    this.dmesg = dmesg;
    this.queries = new DriverCalls(queryLimit);
    var opened =
        new DriverCalls(START_LIMIT)
            .ask(() -> open(library))
            .orElse(new Opened(Optional.empty(), Optional.of("the driver does not answer")));
    opened
        .obstacle()
        .ifPresentOrElse(
            cause -> obstacles.add("NVML gives no events (" + cause + ")"),
            () -> xidSources.add("NVML events"));
    this.nvml = opened.nvml();
    this.gpus = new Gpus(this::needsRepair);
  }

  /** Returns what an agent that starts now would find; empty without {@code nvidia-smi}. */
  public static Optional<Report> now(Map<String, String> environment) {
    return ExternalCommand.find("nvidia-smi")
        .map(smi -> {
          try (var health = new GpuHealth(smi)) {
            return health.check(environment, _ -> {});
          }
        });
  }

  private record Opened(Optional<Nvml> nvml, Optional<String> obstacle) {}

  private static Opened open(String library) {
    Nvml opened = null;
    try {
      opened = new Nvml(library);
      opened.watchXids();
      return new Opened(Optional.of(opened), Optional.empty());
    } catch (IOException e) {
      return new Opened(Optional.ofNullable(opened), Optional.of(e.getMessage()));
    }
  }

  private boolean needsRepair(String uuid) {
    return nvml.flatMap(driver -> queries.ask(() -> driver.needsRepair(uuid))).orElse(false);
  }

  /**
   * When one GPU is lost, {@code nvidia-smi} fails and may list no other: each is asked alone.
   *
   * @param early receives the status of all GPUs, also before those slow questions
   */
  Report check(Map<String, String> environment, Consumer<List<GpuStatus>> early) {
    var answer = ask(List.of());
    nvml.ifPresent(driver ->
        events.run(() -> driver.drainXids((uuid, xid) -> xids.add(Map.entry(uuid, xid)))));
    for (var xid = xids.poll(); xid != null; xid = xids.poll()) {
      gpus.raised(xid.getKey(), xid.getValue());
    }
    gpus.read(answer, kernelLog());
    checked = true;
    early.accept(gpus.statuses());
    var missing = gpus.missing();
    if (!missing.isEmpty()) {
      missing.forEach(address -> gpus.add(ask(List.of("--id=" + address))));
      early.accept(gpus.statuses());
    }
    return new Report(
        GpuStatus.visible(gpus.statuses(), environment.get("CUDA_VISIBLE_DEVICES")),
        gpus.figures(),
        List.copyOf(xidSources),
        xidSources.isEmpty() ? Optional.of(xidProblem()) : Optional.empty());
  }

  private String xidProblem() {
    return "Xid detection is off: "
        + String.join(", and ", obstacles)
        + ". Lost GPUs and ECC errors are still detected. To allow dmesg, set"
        + " kernel.dmesg_restrict=0, and give a container the capability SYSLOG";
  }

  /** Passes on each GPU's UUID and memory, on another thread, and late if the driver hangs. */
  void readMemory(BiConsumer<String, Optional<GpuMemory>> reader) {
    nvml.ifPresent(driver ->
        queries.run(() -> driver.uuids().forEach(uuid -> reader.accept(uuid, memory(uuid)))));
  }

  /** Blocks for as long as the driver does. Any thread. */
  Optional<GpuMemory> memory(String uuid) {
    return nvml.flatMap(driver -> withoutOtherJobs(driver, uuid));
  }

  /** Their share may change meanwhile, and too low a result would pass for a release. */
  private static Optional<GpuMemory> withoutOtherJobs(Nvml driver, String uuid) {
    long before = driver.bytesOf(uuid, GpuHealth::isOfOtherJob);
    var memory = driver.memory(uuid);
    long others = before == 0 ? 0 : Math.min(before, driver.bytesOf(uuid, GpuHealth::isOfOtherJob));
    return memory.map(all ->
        new GpuMemory(Math.max(0, all.usedBytes() - others), all.freeBytes(), all.exclusive()));
  }

  /** A dying rank may be an orphan, but it has lost its address space before it closes the GPU. */
  private static boolean isOfOtherJob(long pid) {
    for (var up = ProcessHandle.of(pid); up.isPresent(); up = up.get().parent()) {
      if (up.get().equals(ProcessHandle.current())) {
        return false;
      }
    }
    try {
      return !Files.readString(Path.of("/proc/" + pid + "/statm")).startsWith("0 ");
    } catch (IOException deadOrHidden) {
      return false;
    }
  }

  /** Empty if it does not answer. */
  private String ask(List<String> selection) {
    var command = new ArrayList<>(List.of(smi.toString()));
    command.addAll(Gpus.QUESTION);
    command.addAll(selection);
    try {
      return ExternalCommand.run(command).text();
    } catch (IOException failed) {
      if (!unanswered) {
        LoggerFactory.getLogger(GpuHealth.class).info("cannot check GPUs: cause={}", "" + failed);
      }
      unanswered = true;
      return "";
    }
  }

  /** A log that was unreadable at first stays unread, because its old Xids would pass for new. */
  private String kernelLog() {
    if (checked && !xidSources.contains(LOG_SOURCE)) {
      return "";
    }
    try {
      var log = ExternalCommand.ask(List.of(dmesg));
      if (!checked) {
        xidSources.add(LOG_SOURCE);
      }
      return log;
    } catch (IOException forbidden) {
      if (!checked) {
        obstacles.add("the kernel's log cannot be read (" + forbidden.getMessage() + ")");
      }
      return "";
    }
  }

  @Override
  public void close() {
    // Skipped while any call still uses the library.
    nvml.ifPresent(driver -> events.run(() -> queries.run(driver::close)));
  }
}
