package dev.muster.benchmarks.size;

import com.sun.management.OperatingSystemMXBean;
import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.benchmarks.size.StepLog.Kind;
import dev.muster.benchmarks.size.StepLog.Span;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * A run of {@code train.py} with one rank on each of two hosts, which trains only up to a given
 * step. It records the hosts' memory whenever it waits. Not thread-safe.
 */
final class ShardedJob implements AutoCloseable {
  /** The master names a transfer's step 2 s ahead, so snapshots must be further apart than that. */
  static final int SNAPSHOT_EVERY = 8;

  static final double STEP_SECONDS = 0.4;

  private static final Duration POLL = Duration.ofMillis(100);
  private static final Duration PATIENCE = Duration.ofMinutes(10);
  private static final long SPILLED_BYTES_MIN = 16 << 20;
  private static final Pattern SHARD_WRITTEN =
      Pattern.compile("shard written: step=([0-9]+) .* ms=([0-9]+)");

  /** Longer than a profile takes to reach a spare node. */
  private static final Duration IDLE = Duration.ofSeconds(3);

  private static final Duration IDLE_PATIENCE = Duration.ofSeconds(30);
  private static final double IDLE_LOAD_MAX = 0.3;

  private final Cluster cluster;
  private final SizeBench.Plan plan;
  private final boolean inPlace;
  private final Path folder;
  private final RunFolder run;
  private final String master;
  private final Process masterProcess;
  private final Map<String, Path> agentHomes = new TreeMap<>();
  private Peaks peaks = Peaks.NONE;
  private long lastStep;

  /** The peak memory of any host: in {@code /dev/shm} alone, and together with its processes. */
  record Peaks(long sharedBytes, long allBytes) {
    static final Peaks NONE = new Peaks(0, 0);
  }

  /** Starts a job that recovers in place. */
  ShardedJob(Cluster cluster, SizeBench.Plan plan, int layers, List<String> flags)
      throws IOException {
    this(cluster, plan, layers, flags, true);
  }

  /** Starts the master with these further flags, and the agents of the hosts that train. */
  ShardedJob(Cluster cluster, SizeBench.Plan plan, int layers, List<String> flags, boolean inPlace)
      throws IOException {
    this.cluster = cluster;
    this.plan = plan;
    this.inPlace = inPlace;
    folder = cluster.newFolder("master");
    run = new RunFolder(folder.resolve("size"));
    master = Cluster.MASTER + ":" + Launch.freePort();
    Files.writeString(folder.resolve("token"), Token.founding().text());
    trainUntil(0);
    var launch =
        muster("master", "--listen", master, "--run-dir", run.root(), "--service-restarts", 0)
            .with(inPlace ? List.of("--elastic") : List.of("--max-restarts", "100"))
            .with("--workers", Cluster.TRAINING.size())
            .with("-Dmuster.checkpoint.memory-every=" + SNAPSHOT_EVERY)
            .with("-Dmuster.job.hang.floor=" + PATIENCE.toSeconds() + "s")
            .with("-Dmuster.job.max-kills-without-progress=0", "--no-node-trials")
            .with(flags)
            .with(plan.python(), cluster.script("train.py"))
            .with(
                layers, folder, SNAPSHOT_EVERY, STEP_SECONDS, inPlace ? "in-place" : "from-memory");
    masterProcess = cluster.start(Cluster.MASTER, folder, launch).process();
    startAgents();
  }

  void startAgents() throws IOException {
    for (var host : Cluster.TRAINING) {
      startAgent(host);
    }
  }

  private Launch muster(String command, Object... arguments) {
    return plan.muster()
        .apply(command)
        .with(arguments)
        .env("MUSTER_TOKEN", folder.resolve("token"));
  }

  /** Returns the name of the agent's node, which is new each time. */
  String startAgent(String host) throws IOException {
    var home = cluster.newFolder(host);
    var node = "node-" + home.getFileName();
    cluster.start(host, home, muster("agent", "--join", master, "--slots", 1, "--node", node));
    agentHomes.put(host, home);
    return node;
  }

  /** Powers a host off, and starts the host again without an agent. */
  void lose(String host) throws IOException {
    agentHomes.remove(host);
    cluster.powerOff(host);
    cluster.powerOn(host);
  }

  /** Loses all hosts that have an agent, so that only checkpoints remain. */
  void loseAll() throws IOException {
    for (var host : List.copyOf(agentHomes.keySet())) {
      lose(host);
    }
  }

  /** Lets the ranks train up to their next snapshot, and returns its step at once. */
  long trainToNextSnapshot() throws IOException {
    trainUntil(lastStep + SNAPSHOT_EVERY);
    return lastStep;
  }

  void trainUntil(long step) throws IOException {
    lastStep = step;
    RunFiles.writeText(folder.resolve("until"), " ".repeat(Math.toIntExact(step)));
  }

  /** A real run trains for minutes before its first snapshot, and Muster prepares meanwhile. */
  void pauseBeforeFirstSnapshot() throws IOException {
    trainUntil(SNAPSHOT_EVERY - 1);
    await(Kind.COMMIT, commit -> commit.step() == lastStep);
    awaitIdleCores();
    lastStep = 0;
  }

  /** Waits until the hosts have finished their background work; gives up on a busy machine. */
  void awaitIdleCores() throws IOException {
    var machine = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
    var busyNs = new AtomicLong(System.nanoTime());
    Wait.every(Duration.ofSeconds(1), IDLE_PATIENCE)
        .until(() -> {
          if (machine.getCpuLoad() > IDLE_LOAD_MAX) {
            busyNs.set(System.nanoTime());
          }
          return System.nanoTime() - busyNs.get() >= IDLE.toNanos();
        });
  }

  /** Returns for each checkpoint how long the slower host has taken to write its shard. */
  List<Double> shardSeconds() throws IOException {
    var slower = new TreeMap<Long, Double>();
    for (var home : agentHomes.values()) {
      SHARD_WRITTEN
          .matcher(Logs.text(home.resolve("output.log")))
          .results()
          .forEach(line ->
              slower.merge(
                  Long.valueOf(line.group(1)), Long.parseLong(line.group(2)) / 1e3, Math::max));
    }
    return List.copyOf(slower.values());
  }

  /** Returns the step at which the ranks will wait. */
  long lastStep() {
    return lastStep;
  }

  /** Waits for the spare that a job which recovers in place starts on the spare host. */
  void awaitSpare() throws IOException {
    if (inPlace) {
      poll(
              PATIENCE,
              () -> Optional.of(Runs.progress(run)).filter(progress -> progress.spares() > 0))
          .orElseThrow(() -> new IOException("no spare is ready; see " + folder));
    }
  }

  StepLog log() throws IOException {
    return StepLog.read(folder);
  }

  Span await(Kind kind, Predicate<Span> wanted) throws IOException {
    return poll(PATIENCE, () -> log().first(kind, wanted))
        .orElseThrow(() -> new IOException("the ranks have made no progress; see " + folder));
  }

  /** Returns empty if no such event comes in time. */
  Optional<Event> await(Duration limit, Predicate<Event> wanted) throws IOException {
    return poll(limit, () -> Runs.events(run).stream().filter(wanted).findFirst());
  }

  private <T> Optional<T> poll(Duration limit, Wait.Poll<Optional<T>> search) throws IOException {
    return Wait.every(POLL, limit)
        .first(() -> {
          if (!masterProcess.isAlive() || Files.exists(run.result())) {
            throw new IOException("the run has ended early; see " + folder);
          }
          sampleMemory();
          return search.read();
        });
  }

  private void sampleMemory() throws IOException {
    for (var host : agentHomes.keySet()) {
      long shared = cluster.sharedMemoryBytes(host);
      long all = shared + cluster.processBytes(host);
      peaks = new Peaks(Math.max(shared, peaks.sharedBytes), Math.max(all, peaks.allBytes));
    }
  }

  /**
   * Returns the peaks since the last call.
   *
   * @throws IOException snapshots are on disk, so neither the peaks nor the times mean anything
   */
  Peaks takePeaks() throws IOException {
    for (var home : agentHomes.values()) {
      try (var files = Files.walk(home)) {
        if (files.anyMatch(file -> file.toFile().length() >= SPILLED_BYTES_MIN)) {
          throw new IOException(
              "memory was short, so Muster has put snapshots into %s; free some, or lower --sizes"
                  .formatted(home));
        }
      }
    }
    var taken = peaks;
    peaks = Peaks.NONE;
    return taken;
  }

  @Override
  public void close() throws IOException {
    lose(Cluster.MASTER);
    loseAll();
  }
}
