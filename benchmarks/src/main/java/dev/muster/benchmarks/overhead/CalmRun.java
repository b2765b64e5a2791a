package dev.muster.benchmarks.overhead;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Proc;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;

/** A named run on test hosts in which nothing fails, and the CPU time of its JVMs. */
public final class CalmRun implements AutoCloseable {
  private static final String NAME = "calm";
  private static final String SCRIPT = "sleeping.py";
  private static final Wait START = Wait.every(Duration.ofSeconds(1), Duration.ofMinutes(5));

  private final Path scratch;
  private final TestHosts hosts;
  private final Map<String, Process> commands = new TreeMap<>();

  /**
   * Starts the same command on each node. A single node gets no {@code --nnodes}, so others may
   * join it.
   *
   * @param scratch an empty folder that all hosts see
   */
  public CalmRun(int nodes, String python, String muster, Path scratch) throws IOException {
    this.scratch = scratch;
    Resources.copy(CalmRun.class, SCRIPT, scratch);
    hosts = Namespaces.up(nodes);
    for (var host : hosts.names()) {
      var launch =
          Launch.program(muster, "run", "--name", NAME, "--elastic")
              .with("--checkpoints", scratch.resolve("checkpoints"));
      if (nodes == 1) {
        launch.with("--nproc-per-node", 2);
      } else {
        launch.with("--nnodes", nodes, "--nproc-per-node", 1);
      }
      var home = Files.createDirectory(scratch.resolve(host));
      launch.with(scratch.resolve(SCRIPT)).on(hosts, host, home).python(python);
      commands.put(host, launch.start(home.resolve("output.log")));
    }
  }

  /** Returns once the first step is committed. */
  public void awaitTraining() throws IOException {
    var running = START.asLongAs(() -> commands.values().stream().allMatch(Process::isAlive));
    if (!running.until(() -> progress().step() > 0)) {
      throw new IOException("the run did not begin to train; see " + scratch);
    }
  }

  /** Returns the progress of the master that knows of the most steps. */
  public Progress progress() throws IOException {
    var newest = Progress.NONE;
    for (var host : commands.keySet()) {
      var folder = scratch.resolve(Path.of(host, "runs", NAME, "nodes", host, NAME));
      var told = Runs.progress(new RunFolder(folder));
      newest = told.step() > newest.step() ? told : newest;
    }
    return newest;
  }

  /** Returns, by node, the seconds that its command, master, agent and warden have taken. */
  public Map<String, Double> cpuSeconds() {
    var seconds = new TreeMap<String, Double>();
    commands.forEach((host, command) ->
        seconds.put(host, Procfs.cpu(command.descendants().toList()).services()));
    return seconds;
  }

  /** Returns whether this node runs one of the masters. */
  public boolean hasMaster(String node) {
    return commands
        .get(node)
        .descendants()
        .anyMatch(each -> Proc.read(each.pid() + "/cmdline").contains("MusterCommand\0master\0"));
  }

  @Override
  public void close() throws IOException {
    hosts.close();
    commands.values().forEach(Process::destroyForcibly);
  }
}
