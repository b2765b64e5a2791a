package dev.muster.benchmarks.failover;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/**
 * A stock PyTorch script on three hosts, the same line typed on each. All processes of the last one
 * die again and again; the first has what the others meet at. One thread.
 */
public final class ScriptOnHosts implements AutoCloseable {
  private static final int HOSTS = 3;
  private static final int RANKS = 2;
  private static final String MEETING = "a:29400";
  private static final String VICTIM = "c";
  private static final Wait WAIT = Wait.every(Duration.ofMillis(20), Duration.ofMinutes(3));
  private static final long CALM_NS = TimeUnit.SECONDS.toNanos(2);
  private static final double NS_PER_SECOND = 1e9;

  /** What starts the ranks. */
  public enum Launcher {
    TORCHRUN,
    MUSTER;

    private Launch launch(String python) {
      if (this == MUSTER) {
        return Launch.muster("run", "--rdzv-endpoint", MEETING);
      }
      return Launch.torchrun(python)
          .env(Launch.UNSHARED_STORE)
          .with("--rdzv_backend", "c10d", "--rdzv_endpoint", MEETING)
          .with("--rdzv_id", "bench", "--max_restarts", "1000")
          .with("--monitor_interval", "0.1") // the default since PyTorch 2.3
          .with("-r", "1", "-t", "2"); // 1.13 cannot read its own default
    }
  }

  private final Launcher launcher;
  private final String python;
  private final Path scratch;
  private final Path steps;
  private final TestHosts hosts;
  private final Map<String, Process> launchers = new TreeMap<>();
  private int started;

  /**
   * Starts it.
   *
   * @param scratch an empty folder that all hosts see
   */
  public ScriptOnHosts(Launcher launcher, String python, Path scratch) throws IOException {
    this.launcher = launcher;
    this.python = python;
    this.scratch = scratch;
    this.steps = Files.createDirectory(scratch.resolve("steps"));
    Resources.copy(ScriptOnHosts.class, "steps.py", scratch);
    Files.writeString(scratch.resolve("token"), Token.founding().text());
    hosts = Namespaces.up(HOSTS);
    for (var host : hosts.names()) {
      start(host);
    }
  }

  private void start(String host) throws IOException {
    var place = Files.createDirectory(scratch.resolve(host + started++));
    var launch = launcher.launch(python).with("--nnodes", "2:" + HOSTS, "--nproc_per_node", RANKS);
    launch.with(scratch.resolve("steps.py"), steps).on(hosts, host, place);
    launch.env("MUSTER_TOKEN", scratch.resolve("token")).python(python);
    launchers.put(host, launch.start(place.resolve("launcher.log")));
  }

  /**
   * Kills all processes of one host once all ranks train, and types its line again afterwards.
   *
   * @return seconds to the next step; empty: none came in three minutes
   */
  public OptionalDouble lose() throws IOException {
    if (!WAIT.until(this::allTrain)) {
      return OptionalDouble.empty();
    }
    long lostNs = System.nanoTime();
    Processes.killTree(launchers.get(VICTIM).toHandle());
    var nextNs = WAIT.first(() -> firstStepAfter(lostNs));
    if (nextNs.isEmpty()) {
      return OptionalDouble.empty();
    }
    start(VICTIM);
    return OptionalDouble.of((nextNs.get() - lostNs) / NS_PER_SECOND);
  }

  /** Returns when the first process that began anew ended a step. */
  private Optional<Long> firstStepAfter(long lostNs) throws IOException {
    return newest().values().stream()
        .map(process -> process.endsNs().getFirst())
        .filter(firstNs -> firstNs > lostNs)
        .min(Long::compare);
  }

  /** Ends of steps of one process. */
  private record Steps(int world, List<Long> endsNs) {}

  private Map<Path, Steps> newest() throws IOException {
    var all = new TreeMap<Path, Steps>();
    for (var file : Logs.in(steps, "*")) {
      var lines = Logs.wholeLines(file);
      if (!lines.isEmpty()) {
        int world = Integer.parseInt(lines.getLast().split(" ")[0]);
        all.put(file, new Steps(world, lines.stream().map(ScriptOnHosts::endNs).toList()));
      }
    }
    return all;
  }

  private static long endNs(String line) {
    return Long.parseLong(line.split(" ")[1]);
  }

  private boolean allTrain() throws IOException {
    long nowNs = System.nanoTime();
    return newest().values().stream()
            .filter(each -> each.world() == HOSTS * RANKS)
            .filter(each -> nowNs - each.endsNs().getFirst() > CALM_NS)
            .filter(each -> nowNs - each.endsNs().getLast() < CALM_NS / 2)
            .count()
        == HOSTS * RANKS;
  }

  @Override
  public void close() throws IOException {
    hosts.close();
    launchers.values().forEach(Process::destroyForcibly);
  }
}
