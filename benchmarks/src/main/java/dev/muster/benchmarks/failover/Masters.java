package dev.muster.benchmarks.failover;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** Three test hosts, each with a master and an agent of one run. One thread. */
final class Masters implements AutoCloseable {
  private static final int HOSTS = 3;
  private static final int PORT = 7400;
  private static final Duration END = Duration.ofSeconds(10);
  private static final Duration STOP = Duration.ofSeconds(60);

  private final Path scratch;
  private final Path runs;
  private final List<String> job;
  private final int slots;
  private final TestHosts hosts;
  private final String addresses;
  private final Map<String, Process> masters = new TreeMap<>();
  private final Map<String, Process> agents = new TreeMap<>();
  private int started; // processes: each has a log of its own

  /**
   * Starts them all.
   *
   * @param scratch an empty folder that all hosts see
   * @param job flags of {@code muster master}
   * @param slots worker slots per host
   */
  Masters(Path scratch, List<String> job, int slots) throws IOException {
    this.scratch = scratch;
    this.runs = Files.createDirectory(scratch.resolve("runs"));
    this.job = job;
    this.slots = slots;
    Files.writeString(scratch.resolve("token"), Token.founding().text());
    hosts = Namespaces.up(HOSTS, runs);
    addresses = String.join(",", hosts.names().stream().map(name -> name + ":" + PORT).toList());
    for (var host : hosts.names()) {
      startMaster(host);
      startAgent(host);
    }
  }

  private void startMaster(String host) throws IOException {
    var line = new ArrayList<>(List.of("master", "--masters", addresses));
    line.addAll(List.of("--run-dir", runs + "/r1", "--service-restarts", "0"));
    line.addAll(List.of("--checkpoints", scratch.resolve("checkpoints").toString()));
    line.addAll(job);
    masters.put(host, start(host, "master", line));
  }

  private void startAgent(String host) throws IOException {
    agents.put(
        host, start(host, "agent", List.of("agent", "--join", addresses, "--slots", "" + slots)));
  }

  private Process start(String host, String what, List<String> line) throws IOException {
    var log = scratch.resolve("%s-%s-%03d.log".formatted(what, host, started++));
    return Launch.of(JavaCommand.service(line.toArray(String[]::new)))
        .on(hosts, host, scratch)
        .env("MUSTER_TOKEN", scratch.resolve("token"))
        .start(log);
  }

  /** Hosts that have power. */
  List<String> hosts() {
    return hosts.names();
  }

  RunFolder folder(String host) {
    return new RunFolder(hosts.disk(host, runs.resolve("r1")));
  }

  /** Folders in a host's memory where its workers have their control pages. */
  List<Path> shared(String host) throws IOException {
    return Logs.in(hosts.seen(host, Path.of("/dev/shm")), "muster-*");
  }

  /** A master that has begun to lead, and in which term. */
  record Leader(String host, long term) {}

  /** The newest one, which may have been lost since; empty: none has led. */
  Optional<Leader> leader() throws IOException {
    Leader newest = null;
    for (var log : Logs.in(scratch, "master-*.log")) {
      long term = Logs.termAsLeader(log);
      if (term > (newest == null ? 0 : newest.term)) {
        newest = new Leader(log.getFileName().toString().split("-")[1], term);
      }
    }
    return Optional.ofNullable(newest);
  }

  /** The first that others see of a host that loses its power. */
  void unplug(Loss loss, String host) throws IOException {
    if (loss == Loss.HOST) {
      hosts.unplug(host);
    }
  }

  /** Takes the host's power, or kills its master alone. */
  void lose(Loss loss, String host) throws IOException {
    if (loss == Loss.HOST) {
      keepSamples(host);
      hosts.powerOff(host);
    } else {
      masters.get(host).children().forEach(ProcessHandle::destroyForcibly);
    }
  }

  /** Types the same lines again for what was lost. */
  void restore(Loss loss, String host) throws IOException {
    if (loss == Loss.HOST) {
      hosts.powerOn(host);
      startAgent(host);
    }
    startMaster(host);
  }

  /** For {@link #samples()}, before they go with the host's disk. */
  private void keepSamples(String host) throws IOException {
    var kept = Files.createDirectories(scratch.resolve("samples"));
    for (var log : samplesOf(host)) {
      Files.copy(log, kept.resolve("%s-%03d-%s".formatted(host, started, log.getFileName())));
    }
  }

  private List<Path> samplesOf(String host) throws IOException {
    return logs(folder(host).samples());
  }

  private static List<Path> logs(Path folder) throws IOException {
    return Files.isDirectory(folder) ? Logs.in(folder, "*.log") : List.of();
  }

  /** What all ranks said of the samples that they used, also those that were lost. */
  List<Path> samples() throws IOException {
    var all = new ArrayList<>(logs(scratch.resolve("samples")));
    for (var host : hosts()) {
      all.addAll(samplesOf(host));
    }
    return all;
  }

  /** Types {@code muster stop} on one of them, and waits for the end of all. */
  void stop() throws IOException {
    var stop = start(hosts().getFirst(), "stop", List.of("stop", runs + "/r1"));
    Processes.awaitOrKill(stop, STOP);
    endAll(STOP);
  }

  /** Returns the last lines of every log, to diagnose a failure. */
  List<String> lastWords(int each) throws IOException {
    var lines = new ArrayList<String>();
    for (var log : logs(scratch)) {
      lines.add(log.getFileName() + ":");
      lines.addAll(Logs.tail(log, each));
    }
    return lines;
  }

  @Override
  public void close() throws IOException {
    hosts.close();
    endAll(END);
  }

  private void endAll(Duration limit) throws IOException {
    for (var process : List.copyOf(masters.values())) {
      Processes.awaitOrKill(process, limit);
    }
    for (var process : List.copyOf(agents.values())) {
      Processes.awaitOrKill(process, limit);
    }
  }
}
