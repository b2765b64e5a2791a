package dev.muster.benchmarks.size;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Proc;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.cli.hosts.TestHosts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Two hosts that train, a spare host, and one each for master and bucket. Not thread-safe. */
final class Cluster implements AutoCloseable {
  static final List<String> TRAINING = List.of("a", "b");
  static final String SPARE = "c";
  static final String MASTER = "d";
  static final String BUCKET = "e";

  private static final Path PROC = Path.of("/proc");

  /** With keys of its own and no notices, no process asks a cloud's metadata service. */
  private static final Map<String, String> VARIABLES =
      Map.of(
          "OMP_NUM_THREADS", "1",
          "MUSTER_PREEMPTION_NOTICES", "none",
          "AWS_EC2_METADATA_DISABLED", "true",
          "AWS_ACCESS_KEY_ID", "bench",
          "AWS_SECRET_ACCESS_KEY", "bench",
          "AWS_REGION", "us-east-1");

  private final Path folder;
  private final TestHosts hosts;
  private int started;

  /** A process of a host, and the file with its output. */
  record Started(Process process, Path log) {}

  /**
   * Starts the hosts.
   *
   * @param folder an empty one that all hosts see
   * @param link the rate at which a host that trains can send, as tc writes it
   */
  Cluster(Path folder, String link) throws IOException {
    this.folder = folder;
    hosts = Namespaces.up(5);
    try {
      for (var host : List.of(TRAINING.getFirst(), TRAINING.getLast(), SPARE)) {
        hosts.limit(host, link);
      }
    } catch (IOException e) {
      hosts.close();
      throw e;
    }
  }

  /** Returns a new folder that all hosts see. */
  Path newFolder(String name) throws IOException {
    return Files.createDirectory(folder.resolve(++started + "-" + name));
  }

  Path script(String name) throws IOException {
    return Resources.copy(Cluster.class, name, folder);
  }

  Started start(String host, Path home, Launch launch) throws IOException {
    var log = home.resolve("output.log");
    return new Started(launch.on(hosts, host, home).env(VARIABLES).start(log), log);
  }

  /** Runs a command to its end, and returns its standard output. */
  String run(String host, Launch launch) throws IOException {
    return launch.on(hosts, host, folder).env(VARIABLES).run();
  }

  void powerOff(String host) throws IOException {
    hosts.powerOff(host);
  }

  void powerOn(String host) throws IOException {
    hosts.powerOn(host);
  }

  /** Includes deleted files that are still mapped. */
  long sharedMemoryBytes(String host) throws IOException {
    var memory = hosts.seen(host, Path.of("/dev/shm")).toFile();
    return memory.getTotalSpace() - memory.getFreeSpace();
  }

  /** Pages that a forked process shares with its parent count twice. */
  long processBytes(String host) throws IOException {
    return Logs.in(hosts.seen(host, PROC), "[0-9]*").stream()
        .mapToLong(process -> Proc.bytes(PROC.relativize(process) + "/status", "RssAnon"))
        .sum();
  }

  /** Returns what a host has sent to the others so far, with the packets' headers. */
  long sentBytes(String host) throws IOException {
    var counters = hosts.sh(host, "grep muster-eth0: /proc/net/dev | cut -d: -f2");
    return Long.parseLong(counters.split(" +")[8]);
  }

  @Override
  public void close() throws IOException {
    hosts.close();
  }
}
