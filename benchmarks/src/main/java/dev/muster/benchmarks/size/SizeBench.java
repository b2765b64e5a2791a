package dev.muster.benchmarks.size;

import static dev.muster.benchmarks.size.ShardedJob.SNAPSHOT_EVERY;

import dev.muster.benchmarks.checkpoint.PageCache;
import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.ScratchFolder;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.benchmarks.size.StepLog.Kind;
import dev.muster.benchmarks.size.StepLog.Span;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/** Measures a state of one size, and prints the lines of its {@link Samples}. Not thread-safe. */
public final class SizeBench {
  /** A {@code Linear(2048, 2048)} in fp32 with AdamW's two moments. */
  private static final long LAYER_BYTES = 2048L * 2048 * 12;

  /** Each of two buffers is allocated when it is first used. */
  private static final int COLD_SNAPSHOTS = 2;

  /** Short enough that every snapshot is sent. */
  private static final String ALWAYS = "200ms";

  private static final List<String> ONLY_COPIES =
      List.of("-Dmuster.checkpoint.copy=" + ALWAYS, "-Dmuster.checkpoint.persist=0s");

  private static final String COPIED = "copies.complete";
  private static final String STORED = "checkpoint.committed";
  private static final int BUCKET_PORT = 9000;
  private static final int UNSENT_SNAPSHOTS_MAX = 3;
  private static final Duration START = Duration.ofMinutes(1);

  /**
   * How to measure.
   *
   * @param muster returns the start of the line for a subcommand of Muster
   * @param rounds how many times each kind of save is measured
   * @param recoveries restores from each storage, and losses of a host
   * @param link a host's rate, as tc writes it
   * @param connectionBytesPerSecond bandwidth of each connection to the bucket
   */
  public record Plan(
      String python,
      Function<String, Launch> muster,
      Set<Section> sections,
      int rounds,
      int recoveries,
      String link,
      long connectionBytesPerSecond) {}

  /** A snapshot, and the seconds from its end until it had arrived. */
  private record Transfer(Span snapshot, double seconds) {}

  private final Plan plan;
  private final int layers;
  private final Consumer<String> out;

  /** Takes the smallest model whose state has at least {@code stateGb} gigabytes. */
  public SizeBench(Plan plan, double stateGb, Consumer<String> out) {
    this.plan = plan;
    this.layers = (int) Math.ceil(stateGb * 1e9 / LAYER_BYTES);
    this.out = out;
  }

  /**
   * Runs the plan's sections below this folder.
   *
   * @throws IOException a run has failed, or has restored another state than it saved
   */
  public void run(Path scratch) throws IOException {
    try (var cluster = new Cluster(Files.createTempDirectory(scratch, "size-"), plan.link())) {
      references(cluster);
      if (plan.sections().contains(Section.MEMORY)) {
        memory(cluster);
      }
      if (plan.sections().contains(Section.RESTART)) {
        restarts(cluster);
      }
      if (plan.sections().contains(Section.DISK)) {
        disk(cluster);
      }
      if (plan.sections().contains(Section.BUCKET)) {
        bucket(cluster);
      }
    }
  }

  private void references(Cluster cluster) throws IOException {
    var sections =
        Stream.of(Section.DEVICES, Section.DCP).filter(plan.sections()::contains).toArray();
    if (sections.length == 0) {
      return;
    }
    var files = cluster.newFolder("references");
    var script = cluster.script("references.py");
    var second = Launch.program(plan.python(), script, 1, layers, plan.rounds(), files);
    cluster.start(Cluster.TRAINING.getLast(), cluster.newFolder("rank-1"), second.with(sections));
    var first = Launch.program(plan.python(), script, 0, layers, plan.rounds(), files);
    for (var line : cluster.run(Cluster.TRAINING.getFirst(), first.with(sections)).split("\n")) {
      var setting = line.substring(line.indexOf(';') + 1).strip();
      var words = List.of(line.substring(0, line.indexOf(';')).split(" "));
      var seconds = words.stream().skip(1).map(Double::valueOf).toList();
      var samples = Samples.line(stateMb(), Figure.valueOf(words.getFirst()), seconds);
      out.accept(setting.isEmpty() ? samples : samples + " (" + setting + ")");
    }
  }

  private void memory(Cluster cluster) throws IOException {
    try (var job = new ShardedJob(cluster, plan, layers, ONLY_COPIES)) {
      job.pauseBeforeFirstSnapshot();
      var copies = transfers(job, COPIED, COLD_SNAPSHOTS + plan.rounds());
      var cold = copies.subList(0, COLD_SNAPSHOTS);
      var warm = copies.subList(COLD_SNAPSHOTS, copies.size());
      say(
          Figure.FIRST_SNAPSHOT,
          List.of(cold.stream().mapToDouble(copy -> copy.snapshot.seconds()).max().orElseThrow()));
      say(Figure.FIRST_COPY, cold.stream().map(Transfer::seconds).toList());
      say(Figure.SNAPSHOT, warm.stream().map(copy -> copy.snapshot.seconds()).toList());
      say(Figure.COPY, warm.stream().map(Transfer::seconds).toList());
      var peaks = job.takePeaks();
      sayShares(Figure.SHARED_MEMORY, peaks.sharedBytes());
      sayShares(Figure.TRAINING_MEMORY, peaks.allBytes());
      var losses = loseHosts(job, copies.getLast().snapshot);
      say(Figure.HOST_LOSS_FIRST_STEP, losses.untilRedone);
      say(Figure.HOST_LOSS, losses.untilNew);
      sayShares(Figure.RECOVERY_MEMORY, job.takePeaks().allBytes());
    }
  }

  private void restarts(Cluster cluster) throws IOException {
    try (var job = new ShardedJob(cluster, plan, layers, ONLY_COPIES, false)) {
      var copied = transfers(job, COPIED, COLD_SNAPSHOTS).getLast().snapshot;
      say(Figure.HOST_LOSS_RESTARTED, loseHosts(job, copied).untilNew);
    }
  }

  /** The seconds from each loss until the first step after it, and until the first new one. */
  private record Losses(List<Double> untilRedone, List<Double> untilNew) {}

  /** A host loses its power halfway between two snapshots, while a spare host waits. */
  private Losses loseHosts(ShardedJob job, Span firstCopied) throws IOException {
    var victims = List.of(Cluster.TRAINING.getLast(), Cluster.SPARE);
    var untilRedone = new ArrayList<Double>();
    var untilNew = new ArrayList<Double>();
    for (int loss = 0; loss < plan.recoveries(); loss++) {
      var node = job.startAgent(victims.get((loss + 1) % 2));
      job.await(START, event -> event.text().contains("node " + node + " registered"))
          .orElseThrow(() -> new IOException("the host that stands by has not joined: " + node));
      job.awaitSpare();
      var copied = loss == 0 ? firstCopied : transfer(job, COPIED, job.lastStep()).snapshot;
      job.awaitIdleCores();
      job.trainToNextSnapshot();
      job.await(Kind.COMMIT, commit -> commit.step() == copied.step() + SNAPSHOT_EVERY / 2);
      long lostNs = epochNs();
      job.lose(victims.get(loss % 2));
      var restore = job.await(Kind.RESTORE, span -> span.endedNs() > lostNs);
      requireSame(copied, restore);
      long furthest = job.log().furthestBefore(restore.generation()).step();
      var redone = job.await(Kind.COMMIT, commit -> commit.generation() == restore.generation());
      var next =
          job.await(
              Kind.COMMIT,
              commit -> commit.generation() == restore.generation() && commit.step() > furthest);
      untilRedone.add((redone.endedNs() - lostNs) / 1e9);
      untilNew.add((next.endedNs() - lostNs) / 1e9);
    }
    return new Losses(untilRedone, untilNew);
  }

  private void disk(Cluster cluster) throws IOException {
    try (var folder = new ScratchFolder(cluster.newFolder("checkpoints"));
        var job = new ShardedJob(cluster, plan, layers, storageFlags(folder.path().toString()))) {
      var saved = checkpoints(job, Figure.DISK_CHECKPOINT);
      say(Figure.DISK_SHARD, job.shardSeconds().stream().skip(1).toList());
      job.takePeaks();
      var seconds = new ArrayList<Double>();
      while (seconds.size() < plan.recoveries()) {
        job.loseAll();
        PageCache.dropBelow(folder.path());
        seconds.add(restoreSeconds(job, saved));
      }
      say(Figure.DISK_RESTORE, seconds);
    }
  }

  private void bucket(Cluster cluster) throws IOException {
    var flags = storageFlags(startBucket(cluster));
    flags.add("-Dmuster.checkpoint.keep-last=1"); // The bucket is in this machine's memory.
    var rate = cluster.run(Cluster.TRAINING.getFirst(), bucketScript(cluster, "probe"));
    say(Figure.CONNECTION, List.of(shareBytes() / Double.parseDouble(rate)));
    try (var job = new ShardedJob(cluster, plan, layers, flags)) {
      var saved = checkpoints(job, Figure.BUCKET_CHECKPOINT);
      sayShares(Figure.BUCKET_MEMORY, job.takePeaks().allBytes());
      long sentBytes = cluster.sentBytes(Cluster.BUCKET);
      var seconds = new ArrayList<Double>();
      while (seconds.size() < plan.recoveries()) {
        job.loseAll();
        seconds.add(restoreSeconds(job, saved));
      }
      say(Figure.BUCKET_RESTORE, seconds);
      long readBytes = cluster.sentBytes(Cluster.BUCKET) - sentBytes;
      sayShares(Figure.BUCKET_READ, readBytes / seconds.size() / Cluster.TRAINING.size());
    }
  }

  /** Returns the bucket's URI once its server listens. */
  private String startBucket(Cluster cluster) throws IOException {
    var home = cluster.newFolder("bucket");
    var server = cluster.start(Cluster.BUCKET, home, bucketScript(cluster, "serve"));
    var starting = Wait.every(Duration.ofMillis(20), START).asLongAs(server.process()::isAlive);
    if (!starting.until(() -> Logs.text(server.log()).contains("listening"))) {
      throw new IOException("the bucket has not started: " + Logs.text(server.log()));
    }
    return "s3://bucket/size?endpoint=http://" + Cluster.BUCKET + ":" + BUCKET_PORT;
  }

  private Launch bucketScript(Cluster cluster, String command) throws IOException {
    return Launch.program(plan.python(), cluster.script("bucket.py"), command)
        .with(Cluster.BUCKET, BUCKET_PORT, plan.connectionBytesPerSecond());
  }

  /** The lease only shortens the wait before each restore, which is not timed. */
  private static List<String> storageFlags(String location) {
    return new ArrayList<>(
        List.of(
            "--checkpoints=" + location,
            "-Dmuster.checkpoint.copy=0s",
            "-Dmuster.checkpoint.persist=" + ALWAYS,
            "-Dmuster.master.lease=8s"));
  }

  /** Returns the snapshot of the last checkpoint. The first checkpoint only warms the agents up. */
  private Span checkpoints(ShardedJob job, Figure figure) throws IOException {
    var all = transfers(job, STORED, 1 + plan.rounds());
    say(figure, all.stream().skip(1).map(Transfer::seconds).toList());
    return all.getLast().snapshot;
  }

  /** Brings the lost hosts back, and lets them make one step, which is not saved. */
  private static double restoreSeconds(ShardedJob job, Span saved) throws IOException {
    long beganNs = epochNs();
    job.trainUntil(saved.step() + 1);
    job.startAgents();
    var restore = job.await(Kind.RESTORE, span -> span.endedNs() > beganNs);
    requireSame(saved, restore);
    job.await(Kind.COMMIT, commit -> commit.generation() == restore.generation());
    return restore.seconds();
  }

  private static long epochNs() {
    return Duration.between(Instant.EPOCH, Instant.now()).toNanos();
  }

  private static void requireSame(Span saved, Span restored) throws IOException {
    if (saved.step() != restored.step() || !saved.digests().equals(restored.digests())) {
      throw new IOException(
          "another state was restored than was saved: expected=%s actual=%s"
              .formatted(saved, restored));
    }
  }

  private List<Transfer> transfers(ShardedJob job, String topic, int count) throws IOException {
    var all = new ArrayList<Transfer>();
    while (all.size() < count) {
      all.add(transfer(job, topic, job.trainToNextSnapshot()));
    }
    return all;
  }

  /** Waits for the event of this topic that names the step, or else a later snapshot's step. */
  private Transfer transfer(ShardedJob job, String topic, long firstStep) throws IOException {
    // Even one connection sends a snapshot within this limit, so one that is late was skipped.
    var limit = Duration.ofSeconds(90 + shareBytes() / plan.connectionBytesPerSecond());
    for (int unsent = 0; unsent < UNSENT_SNAPSHOTS_MAX; unsent++) {
      long step = unsent == 0 ? firstStep : job.trainToNextSnapshot();
      var snapshot = job.await(Kind.COMMIT, commit -> commit.step() == step);
      var arrival =
          job.await(
              limit,
              event -> event.topic().equals(topic) && event.text().contains("step " + step + " "));
      if (arrival.isPresent()) {
        return new Transfer(
            snapshot, arrival.get().atEpochMillis() / 1e3 - snapshot.firstEndNs() / 1e9);
      }
      out.accept("the snapshot of step " + step + " has brought no event " + topic);
    }
    throw new IOException("no snapshot has brought the event " + topic);
  }

  private long stateMb() {
    return Math.round(layers * LAYER_BYTES / 1e6);
  }

  private long shareBytes() {
    return layers * LAYER_BYTES / Cluster.TRAINING.size();
  }

  private void say(Figure figure, List<Double> values) {
    out.accept(Samples.line(stateMb(), figure, values));
  }

  private void sayShares(Figure figure, long bytes) {
    say(figure, List.of((double) bytes / shareBytes()));
  }
}
