package dev.muster.benchmarks.clusters;

import dev.muster.benchmarks.clusters.ScriptLog.Worker;
import dev.muster.benchmarks.harness.Proc;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SeatStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** The processes of a worker's node or pod, as this machine sees them from outside. */
final class HostProcesses {
  private HostProcesses() {}

  /** Sends SIGKILL to the worker. */
  static void kill(Worker worker) throws IOException {
    around(worker)
        .filter(process -> Proc.hasInnerPid(process, worker.pid()))
        .findFirst()
        .orElseThrow(() -> new IOException("the process has ended already: " + worker))
        .destroyForcibly();
  }

  /** Returns whether the leading master runs on the worker's host. */
  static boolean hasLeader(Worker worker) {
    return around(worker).anyMatch(HostProcesses::isLeader);
  }

  /** Returns a variable of the leading master, on whichever host it runs. */
  static Optional<String> leadersVariable(String name) throws IOException {
    var leader = ProcessHandle.allProcesses().filter(HostProcesses::isLeader).findFirst();
    var variables = leader.isEmpty() ? "" : Files.readString(file(leader.get(), "environ"));
    return Stream.of(variables.split("\0"))
        .filter(variable -> variable.startsWith(name + "="))
        .map(variable -> variable.substring(name.length() + 1))
        .findFirst();
  }

  /** Returns the CPU time that each process on these workers' hosts has used. */
  static Map<Long, Duration> cpuTimes(List<Worker> workers) {
    var times = new HashMap<Long, Duration>();
    for (var process : workers.stream().flatMap(HostProcesses::around).toList()) {
      process.info().totalCpuDuration().ifPresent(time -> times.put(process.pid(), time));
    }
    return times;
  }

  private static Stream<ProcessHandle> around(Worker worker) {
    return ProcessHandle.allProcesses().filter(process -> isIn(process, worker.namespace()));
  }

  private static boolean isIn(ProcessHandle process, String namespace) {
    try {
      return Files.readSymbolicLink(file(process, "ns/pid")).toString().equals(namespace);
    } catch (IOException ended) {
      return false;
    }
  }

  private static boolean isLeader(ProcessHandle process) {
    try {
      var words = List.of(Files.readString(file(process, "cmdline")).split("\0"));
      if (!words.contains("--seat")) {
        return false;
      }
      var folder = words.get(words.indexOf("--run-dir") + 1);
      var seen = file(process, (folder.startsWith("/") ? "root" : "cwd/") + folder);
      return SeatStatus.read(new RunFolder(seen))
          .filter(status -> status.leader().equals(status.seat()))
          .isPresent();
    } catch (IOException ended) {
      return false;
    }
  }

  private static Path file(ProcessHandle process, String name) {
    return Path.of("/proc/" + process.pid(), name);
  }
}
