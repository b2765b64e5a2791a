package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.process.ExternalCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells the master every few seconds what this host says of its clock, its memory and its GPUs. On
 * a thread of its own, since a driver in trouble may not answer for long; nothing waits for it.
 */
final class HostHealthReporter {
  private static final Logger LOG = LoggerFactory.getLogger(HostHealthReporter.class);
  private static final long EVERY_SECONDS = 10;
  private static final long KIB = 1024;

  private final NodeId node;
  private final Supplier<Map<WorkerId, Long>> pids;
  private final Optional<Path> nvidia = ExternalCommand.find("nvidia-smi");
  private boolean broken; // told once

  private HostHealthReporter(NodeId node, Supplier<Map<WorkerId, Long>> pids) {
    this.node = node;
    this.pids = pids;
  }

  /**
   * Until this JVM ends.
   *
   * @param pids of the workers that run
   */
  static void tell(
      NodeId node, Supplier<Map<WorkerId, Long>> pids, Consumer<ToMaster.HostFigures> master) {
    var vitals = new HostHealthReporter(node, pids);
    Executors.newSingleThreadScheduledExecutor(
            Thread.ofPlatform().daemon().name("vitals").factory())
        .scheduleWithFixedDelay(() -> vitals.look(master), 1, EVERY_SECONDS, TimeUnit.SECONDS);
  }

  private void look(Consumer<ToMaster.HostFigures> master) {
    try {
      master.accept(figures());
    } catch (IOException | RuntimeException failed) {
      if (!broken) {
        LOG.info("cannot report this host's health metrics: cause={}", failed.toString());
      }
      broken = true;
    }
  }

  /** As it is now. */
  ToMaster.HostFigures figures() throws IOException {
    var gpus = gpus();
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
        gpus);
  }

  private List<ToMaster.Gpu> gpus() throws IOException {
    if (nvidia.isEmpty()) {
      return List.of();
    }
    var command = new ArrayList<>(List.of(nvidia.get().toString()));
    command.addAll(Gpus.QUESTION);
    return Gpus.parse(ExternalCommand.ask(command), kernelLog());
  }

  private static String kernelLog() {
    try {
      return ExternalCommand.ask(List.of("dmesg"));
    } catch (IOException forbidden) {
      return "";
    }
  }

  private static long resident(long pid) {
    try {
      return bytes(Path.of("/proc", Long.toString(pid), "status"), "VmRSS:");
    } catch (IOException gone) {
      return 0;
    }
  }

  /** Of a line such as {@code VmRSS: 1234 kB}; 0: there is none. */
  private static long bytes(Path file, String name) throws IOException {
    for (var line : Files.readAllLines(file)) {
      if (line.startsWith(name)) {
        return KIB * Long.parseLong(line.substring(name.length()).replace("kB", "").strip());
      }
    }
    return 0;
  }
}
