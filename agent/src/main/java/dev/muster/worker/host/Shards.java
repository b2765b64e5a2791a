package dev.muster.worker.host;

import dev.muster.protocol.Generation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.checkpoint.persist.Persist;
import dev.muster.worker.checkpoint.snapshot.SnapshotCensus;
import dev.muster.worker.checkpoint.snapshot.SnapshotPlaces;
import dev.muster.worker.checkpoint.snapshot.SnapshotPoint;
import dev.muster.worker.checkpoint.snapshot.SnapshotReader;
import dev.muster.worker.checkpoint.storage.Catalog;
import dev.muster.worker.checkpoint.storage.CheckpointStorage;
import dev.muster.worker.checkpoint.storage.CheckpointWriter;
import dev.muster.worker.checkpoint.storage.Retention;
import dev.muster.worker.checkpoint.storage.SpaceReclaimer;
import dev.muster.worker.checkpoint.storage.Verification;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** From snapshots to checkpoints; blocks for as long as the storage takes. One thread. */
final class Shards {
  private static final Logger LOG = LoggerFactory.getLogger(Shards.class);

  private static final int LISTED_MAX = 64;

  /** Called before a shard is written; throws if it is not to be. */
  interface Admission {
    void admit(SnapshotPoint point, long bytes) throws IOException;
  }

  private Shards() {}

  /** Writes one worker's share of a step. */
  static AgentEvent write(
      SnapshotPlaces places,
      Stores.Opened storage,
      String run,
      JobSpec job,
      AgentAction.Persist a,
      Admission admission) {
    String problem = "";
    boolean passed = false;
    try {
      var name = Checkpoints.name(a.worker());
      if (!a.commits() || !isCommitted(storage, run, a.step(), a.generation())) {
        passed =
            write(places, name, a.generation(), a.step(), storage, run, job.checkpoint(), admission)
                .isEmpty();
      }
      if (passed) {
        problem = "the snapshot is gone: worker=" + a.worker();
      } else if (a.commits()) {
        commit(storage, run, a.step(), a.generation(), 1, job);
      }
    } catch (IOException | RuntimeException e) {
      problem = why(e);
    }
    return new AgentEvent.ShardWritten(
        a.worker(), a.generation(), a.step(), Medium.STORAGE, problem, passed);
  }

  /**
   * @return what was written; empty: the snapshot is gone
   */
  private static Optional<SnapshotPoint> write(
      SnapshotPlaces places,
      String name,
      long generation,
      long step,
      Stores.Opened storage,
      String run,
      JobSpec.Checkpoint settings,
      Admission admission)
      throws IOException {
    try (var reader = SnapshotReader.open(places, name).orElse(null);
        var snapshot = reader == null ? null : reader.of(generation, step).orElse(null)) {
      if (snapshot == null) {
        return Optional.empty();
      }
      var writer = new CheckpointWriter(storage.get(), run);
      var room = room(storage, step, settings);
      long bytes = Persist.sizeBytes(snapshot, snapshot.point().rank());
      admission.admit(snapshot.point(), bytes);
      room.write(bytes, () -> Persist.write(snapshot, writer));
      return Optional.of(snapshot.point());
    }
  }

  /** An order may come twice, and a checkpoint cannot be written again. */
  private static boolean isCommitted(Stores.Opened storage, String run, long step, long generation)
      throws IOException {
    return new CheckpointWriter(storage.get(), run).isCommitted(step, generation);
  }

  /**
   * Writes a snapshot's share and commits the step once all of its group have done so: nobody has
   * to know who comes last.
   *
   * @return the problem, empty when there is none
   */
  static String persist(
      SnapshotPlaces places,
      String name,
      long generation,
      long step,
      Stores.Opened storage,
      String run,
      JobSpec job,
      Admission admission) {
    try {
      var written =
          write(places, name, generation, step, storage, run, job.checkpoint(), admission);
      if (written.isEmpty()) {
        return "the snapshot is gone: step=" + step + " snapshot=" + name;
      }
      int shards = written.get().worldSize();
      var writer = new CheckpointWriter(storage.get(), run);
      if (writer.partsComplete(step, generation, shards)) {
        try {
          commit(storage, run, step, generation, shards, job);
        } catch (IOException e) {
          if (!writer.committedMeanwhile(step, generation)) {
            throw e;
          }
        }
      }
      return "";
    } catch (IOException | RuntimeException e) {
      return why(e);
    }
  }

  /** Writes shards of a state whose group is over, from any snapshots of it. */
  static AgentEvent salvage(
      SnapshotPlaces places,
      Stores.Opened storage,
      String run,
      JobSpec job,
      ToAgent.Salvage order) {
    String problem = "";
    try {
      var writer = new CheckpointWriter(storage.get(), run);
      var room = room(storage, order.step(), job.checkpoint());
      long generation = order.savedBy().number();
      if (!order.commits() || !writer.isCommitted(order.step(), generation)) {
        for (var cut : order.cuts()) {
          salvage(places, writer, room, order, cut);
        }
      }
      if (order.commits()) {
        commit(storage, run, order.step(), generation, 1, job);
      }
    } catch (IOException | RuntimeException e) {
      problem = why(e);
    }
    return new AgentEvent.Salvaged(order.order(), problem);
  }

  /** A peer's copy, or a copy of its own, may be whole where the snapshot itself is not. */
  private static void salvage(
      SnapshotPlaces places,
      CheckpointWriter writer,
      SpaceReclaimer room,
      ToAgent.Salvage order,
      ToAgent.Cut cut)
      throws IOException {
    var point =
        new SnapshotPoint(order.step(), order.savedBy().number(), cut.snapshot(), order.shards());
    var failed = new IOException("no snapshot of " + point + " is here");
    for (var found : SnapshotCensus.of(places).complete()) {
      if (found.point().equals(point)) {
        try {
          write(places, found.name(), point, cut.shard(), writer, room);
          return;
        } catch (IOException | RuntimeException e) {
          e.addSuppressed(failed);
          failed = new IOException(why(e), e);
        }
      }
    }
    throw failed;
  }

  private static void write(
      SnapshotPlaces places,
      String name,
      SnapshotPoint point,
      int shard,
      CheckpointWriter writer,
      SpaceReclaimer room)
      throws IOException {
    try (var reader = SnapshotReader.open(places, name).orElseThrow(() -> gone(point));
        var snapshot = reader.of(point).orElseThrow(() -> gone(point))) {
      room.write(Persist.sizeBytes(snapshot, shard), () -> Persist.write(snapshot, shard, writer));
    }
  }

  /** Every write and every commit begins here. */
  private static SpaceReclaimer room(Stores.Opened storage, long step, JobSpec.Checkpoint settings)
      throws IOException {
    storage.requireOwn();
    return new SpaceReclaimer(storage.get(), step, settings.keepEvery());
  }

  private static IOException gone(SnapshotPoint point) {
    return new IOException("the snapshot of " + point + " is gone");
  }

  /** Makes the shards of a step a checkpoint, then removes the ones that are too old. */
  static AgentEvent.CheckpointCommitted commit(
      Stores.Opened storage, String run, AgentAction.CommitCheckpoint a) {
    String problem = "";
    try {
      commit(storage, run, a.step(), a.generation(), a.shards(), a.job());
    } catch (IOException | RuntimeException e) {
      problem = why(e);
    }
    return new AgentEvent.CheckpointCommitted(a.generation(), a.step(), problem);
  }

  private static void commit(
      Stores.Opened storage, String run, long step, long generation, int shards, JobSpec job)
      throws IOException {
    var writer = new CheckpointWriter(storage.get(), run);
    room(storage, step, job.checkpoint())
        .write(() -> writer.commitParts(job.name(), step, generation, shards));
    dropGivenUp(storage.get(), step, generation);
    prune(new Catalog(storage.get()), job.checkpoint());
  }

  /** A group that went back has another history: what earlier ones saved behind it is none. */
  private static void dropGivenUp(CheckpointStorage storage, long step, long generation)
      throws IOException {
    for (var manifest : new Catalog(storage).manifests(LISTED_MAX).readable()) {
      if (manifest.step() > step && manifest.generation() < generation) {
        storage.delete(manifest.step());
      }
    }
  }

  /** What a run has on storage; of many, the newest. Damage shows when one is read. */
  static AgentEvent.CheckpointsListed list(Stores.Opened storage, String run) {
    var stored = new ArrayList<ToMaster.Stored>();
    String problem = "";
    try {
      var all = new Catalog(storage.get()).manifests(LISTED_MAX);
      for (var manifest : all.readable()) {
        if (manifest.run().equals(run)) {
          stored.add(new ToMaster.Stored(new Generation(manifest.generation()), manifest.step()));
        }
      }
      problem = String.join("; ", all.problems());
    } catch (IOException | RuntimeException e) {
      problem = why(e);
    }
    return new AgentEvent.CheckpointsListed(stored, problem);
  }

  /** Steps of the checkpoints whose manifest is damaged; none if the storage cannot be listed. */
  static List<Long> damaged(Stores.Opened storage) {
    try {
      var catalog = new Catalog(storage.get());
      var steps = new ArrayList<Long>();
      catalog.list().stream().filter(Catalog.Entry::complete).forEach(e -> steps.add(e.step()));
      catalog.manifests(steps.size()).readable().forEach(m -> steps.remove((Long) m.step()));
      return steps;
    } catch (IOException | RuntimeException e) {
      return List.of();
    }
  }

  /** Ones that cannot be removed cost space, not the checkpoint. */
  private static void prune(Catalog catalog, JobSpec.Checkpoint settings) {
    try {
      var retention = new Retention(settings.keepLast(), settings.keepEvery());
      List<Long> gone =
          catalog.prune(retention, Verification.Depth.SIZES).stream()
              .filter(decision -> !decision.keep())
              .map(Retention.Decision::step)
              .toList();
      LOG.info("checkpoints removed: steps={}", gone);
    } catch (IOException e) {
      LOG.warn("cannot remove old checkpoints: reason={}", why(e));
    }
  }

  private static String why(Exception e) {
    LOG.warn("checkpoint: {}", e.toString());
    return e.getMessage() == null ? e.toString() : e.getMessage();
  }
}
