package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotCensus.Found;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.MovedBytes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The newest snapshot of a run that ends without success. A master stores or keeps the snapshot of
 * managed workers. The master does not follow the snapshots of other ranks, so their agent does
 * both.
 */
public final class LastSnapshot {
  private static final Logger LOG = LoggerFactory.getLogger(LastSnapshot.class);
  private static final String FILE = "saved-at-the-end";

  /** Less than the time after which {@code muster run} kills an agent that shows no progress. */
  private static final Duration QUIET = Duration.ofSeconds(15);

  private static final int PERIODS_MAX = 20; // as long as a master saves for managed workers

  private static final Comparator<SnapshotPoint> NEWER =
      Comparator.comparingLong(SnapshotPoint::generation).thenComparingLong(SnapshotPoint::step);

  private final Checkpoints checkpoints;
  private final LocationTrace location;
  private final RunFolder folder;
  private final NodeId node;

  LastSnapshot(Checkpoints checkpoints, LocationTrace location, RunFolder folder, NodeId node) {
    this.node = node;
    this.checkpoints = checkpoints;
    this.location = location;
    this.folder = folder;
  }

  /**
   * Returns, only once, the step that an agent has stored as a checkpoint after the run's result.
   */
  public static OptionalLong takeSavedStep(RunFolder folder) throws IOException {
    var file = folder.root().resolve(FILE);
    var step = RunFiles.read(file, Long.class);
    Files.deleteIfExists(file);
    return step.map(OptionalLong::of).orElse(OptionalLong.empty());
  }

  /**
   * Returns whether the snapshots have to stay, as they do if the storage stalls.
   *
   * @param mayWrite false if the snapshot may be one that does not load
   */
  boolean secure(boolean mayWrite) {
    var work =
        CompletableFuture.supplyAsync(
            () -> remains(mayWrite),
            Thread.ofPlatform().daemon().name("agent-last-snapshot")::start);
    try {
      return awaitWhileBytesMove(work, QUIET, progressFile(folder, node));
    } catch (IOException | ExecutionException | InterruptedException problem) {
      LOG.warn("the snapshots stay: cause={}", problem.toString());
      return true;
    }
  }

  /**
   * Returns the result, or true if there is none in time. Renews the progress file after each
   * period.
   */
  static boolean awaitWhileBytesMove(Future<Boolean> work, Duration period, Path progressFile)
      throws IOException, ExecutionException, InterruptedException {
    for (int i = 0; i < PERIODS_MAX; i++) {
      long before = MovedBytes.total();
      try {
        return work.get(period.toNanos(), TimeUnit.NANOSECONDS);
      } catch (TimeoutException slow) {
        if (MovedBytes.total() == before) {
          break;
        }
        RunFiles.write(progressFile, System.currentTimeMillis() + 2 * period.toMillis());
      }
    }
    return true;
  }

  private static Path progressFile(RunFolder folder, NodeId node) {
    return folder.agents().resolve(node + ".saves-until");
  }

  /** Returns whether the node's agent is in a slow write, and has lately made progress. */
  public static boolean isBeingWritten(RunFolder folder, NodeId node) {
    try {
      return RunFiles.read(progressFile(folder, node), Long.class).orElse(0L)
          > System.currentTimeMillis();
    } catch (IOException unreadable) {
      return false;
    }
  }

  private boolean remains(boolean mayWrite) {
    var job = checkpoints.job();
    var all = SnapshotCensus.of(checkpoints.places()).complete();
    if (job == null || all.isEmpty() || checkpoints.script().storesItself()) {
      return false;
    }
    if (location.hasChanged(checkpoints.storage())) {
      return true;
    }
    var newest = all.stream().map(Found::point).max(NEWER).orElseThrow();
    if (job.worker().managed() || isStored(newest)) {
      return false;
    }
    if (mayWrite && job.checkpoint().persists() && checkpoints.script().savesFiles()) {
      var own = all.stream().filter(found -> !Peers.isCopy(found.name())).toList();
      newestWhole(own)
          .filter(shards -> !isStored(shards.getFirst().point()))
          .ifPresent(this::write);
    }
    return !isStored(newest);
  }

  /** Returns the newest step that all ranks of this node have; a rank may have died in a save. */
  static Optional<List<Found>> newestWhole(List<Found> own) {
    long generation = own.stream().mapToLong(found -> found.point().generation()).max().orElse(0);
    var last = own.stream().filter(found -> found.point().generation() == generation).toList();
    long ranks = last.stream().map(Found::name).distinct().count();
    return last.stream()
        .collect(Collectors.groupingBy(found -> found.point().step()))
        .values()
        .stream()
        .filter(shards -> shards.size() == ranks)
        .max(Comparator.comparing(shards -> shards.getFirst().point(), NEWER));
  }

  /** Each node writes its shards, and the last node commits. */
  private void write(List<Found> shards) {
    var point = shards.getFirst().point();
    if (shards.size() < point.worldSize() && checkpoints.mayBeUnshared()) {
      return;
    }
    var request = new FromWorker.Persist(point.generation(), point.step(), true, true, null);
    var written = shards.stream().map(_ -> new CompletableFuture<String>()).toList();
    for (int i = 0; i < shards.size(); i++) {
      var name = shards.get(i).name();
      checkpoints.persist(name, request, LOG::info, () -> {}, written.get(i)::complete);
    }
    written.forEach(CompletableFuture::join);
    try {
      if (isStored(point)) {
        RunFiles.write(folder.root().resolve(FILE), point.step());
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private boolean isStored(SnapshotPoint point) {
    try {
      return new Catalog(checkpoints.opened())
          .outlines(1, -1).readable().stream()
              .map(manifest -> new SnapshotPoint(manifest.step(), manifest.generation(), 0, 1))
              .anyMatch(stored -> NEWER.compare(stored, point) >= 0);
    } catch (IOException unreadable) {
      return false;
    }
  }
}
