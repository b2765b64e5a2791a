package dev.muster.worker.host;

import dev.muster.protocol.Generation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import dev.muster.state.persist.Persist;
import dev.muster.state.snapshot.PinnedSnapshot;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.snapshot.SnapshotReader;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.History;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.Retention;
import dev.muster.state.storage.SetAside;
import dev.muster.state.storage.SpaceReclaimer;
import dev.muster.state.transfer.Transfer;
import dev.muster.state.transfer.TransferPool;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes snapshots as checkpoints; blocks for as long as the storage takes. The shards of one step
 * may be written at the same time.
 */
final class Shards {
  static final String GONE = "the snapshot is gone";

  private static final Logger LOG = LoggerFactory.getLogger(Shards.class);

  private static final int LISTED_MAX = 64;

  /** More than the slack of {@link SaveRoom} and {@link SpaceReclaimer}. */
  private static final long SLACK_BYTES = 32 << 20;

  /** A cut of a large state starts the streams by itself, so this pool never has to. */
  private static final TransferPool CUTS = new TransferPool("shards", 16, 0, Long.MAX_VALUE);

  /** Called before a shard is written; throws if the shard must not be written. */
  interface Admission {
    void admit(SnapshotPoint point, long bytes) throws IOException;

    /** Called while the shard is written; throws an {@link IllegalStateException} to end that. */
    default void confirm() {}

    /** Returns the same admission, which also ends a write as soon as the condition holds. */
    default Admission until(BooleanSupplier isAbandoned) {
      return new Admission() {
        @Override
        public void admit(SnapshotPoint point, long bytes) throws IOException {
          confirm();
          Admission.this.admit(point, bytes);
        }

        @Override
        public void confirm() {
          if (isAbandoned.getAsBoolean()) {
            throw new IllegalStateException("the write gives way to a later save");
          }
        }
      };
    }
  }

  private Shards() {}

  /** Writes one worker's share of a step. */
  static AgentEvent.ShardWritten write(
      SnapshotPlaces places,
      String name,
      Stores.Opened storage,
      String run,
      JobSpec job,
      AgentAction.Persist a,
      Admission admission) {
    String problem = "";
    boolean passed = false;
    try {
      if (!a.commits() || !isCommitted(storage, run, a.step(), a.generation())) {
        passed =
            write(places, name, a.generation(), a.step(), storage, run, job.checkpoint(), admission)
                .isEmpty();
      }
      if (passed) {
        problem = GONE + ": worker=" + a.worker();
      } else if (a.commits()) {
        commit(storage, run, a.step(), a.generation(), 1, job);
      }
    } catch (IOException | RuntimeException e) {
      problem = isThere(storage, run, a.step(), a.generation()) ? "" : why(e);
    }
    return new AgentEvent.ShardWritten(
        a.worker(), a.generation(), a.step(), Medium.STORAGE, problem, passed);
  }

  /** Returns the point of the written snapshot; empty if the snapshot is gone. */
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
      write(snapshot, snapshot.point().rank(), storage, run, settings, admission);
      return Optional.of(snapshot.point());
    }
  }

  /** Shards take turns unless the storage has room for all of them and for a script's reserve. */
  private static void write(
      PinnedSnapshot snapshot,
      int shard,
      Stores.Opened storage,
      String run,
      JobSpec.Checkpoint settings,
      Admission admission)
      throws IOException {
    var writer = new CheckpointWriter(storage.get(), run, storage.key());
    var room = room(storage, snapshot.point().generation(), snapshot.step(), settings);
    long bytes = Persist.sizeBytes(snapshot, shard);
    long reserveBytes = 2 * bytes * snapshot.point().worldSize() + SLACK_BYTES;
    try (var _ = storage.claims().claim(bytes, () -> storage.get().usableBytes() - reserveBytes)) {
      synchronized (storage.commits()) { // admission may read a manifest, and delete checkpoints
        admission.admit(snapshot.point(), bytes);
      }
      long beganNs = System.nanoTime();
      room.write(bytes, () -> Persist.write(snapshot, shard, writer, admission::confirm));
      long ms = (System.nanoTime() - beganNs) / 1_000_000;
      LOG.info("shard written: step={} shard={} bytes={} ms={}", snapshot.step(), shard, bytes, ms);
    }
  }

  /** An order may come twice, and a checkpoint cannot be written again. */
  private static boolean isCommitted(Stores.Opened storage, String run, long step, long generation)
      throws IOException {
    return new CheckpointWriter(storage.get(), run).isCommitted(step, generation);
  }

  /** Whether a write has failed only because its step is a checkpoint already. */
  private static boolean isThere(Stores.Opened storage, String run, long step, long generation) {
    try {
      storage.requireOwn();
      return isCommitted(storage, run, step, generation);
    } catch (IOException | RuntimeException unknown) {
      return false;
    }
  }

  /**
   * Writes a snapshot's share and commits the step once all ranks of its group have written theirs:
   * no rank has to know which rank comes last.
   *
   * @param committed called if this share was the last
   * @return the problem, empty when there is none
   */
  static String persist(
      SnapshotPlaces places,
      String name,
      FromWorker.Persist request,
      Stores.Opened storage,
      String run,
      JobSpec job,
      Admission admission,
      Runnable committed) {
    long generation = request.generation();
    long step = request.step();
    try {
      if (Boolean.TRUE.equals(request.optional()) && isCommitted(storage, run, step, generation)) {
        return ""; // the master's checkpoint round has written it
      }
      var written =
          write(places, name, generation, step, storage, run, job.checkpoint(), admission);
      if (written.isEmpty()) {
        return GONE + ": step=" + step + " snapshot=" + name;
      }
      int shards = written.get().worldSize();
      var writer = new CheckpointWriter(storage.get(), run);
      synchronized (storage.commits()) {
        if (writer.partsComplete(step, generation, shards)) {
          try {
            commit(storage, run, step, generation, shards, job);
            committed.run();
          } catch (IOException e) {
            if (!writer.committedMeanwhile(step, generation)) {
              throw e;
            }
          }
        }
      }
      return "";
    } catch (IOException | RuntimeException e) {
      return why(e);
    }
  }

  /** Writes shards of a state whose group is over, from any snapshots of that state. */
  static AgentEvent salvage(
      SnapshotPlaces places,
      Stores.Opened storage,
      String run,
      JobSpec job,
      ToAgent.Salvage order,
      Admission admission) {
    String problem = "";
    try {
      long generation = order.savedBy().number();
      if (!order.commits() || !isCommitted(storage, run, order.step(), generation)) {
        var cuts =
            order.cuts().stream()
                .<Transfer>map(cut ->
                    () -> salvage(places, storage, run, job.checkpoint(), order, cut, admission));
        CUTS.run(cuts.toList(), 0, () -> {});
      }
      if (order.commits()) {
        commit(storage, run, order.step(), generation, 1, job);
      }
    } catch (IOException | RuntimeException e) {
      problem = why(e);
    }
    return new AgentEvent.Salvaged(order.order(), problem);
  }

  /** A peer's copy, or this node's own copy, may be intact where the snapshot itself is not. */
  private static void salvage(
      SnapshotPlaces places,
      Stores.Opened storage,
      String run,
      JobSpec.Checkpoint settings,
      ToAgent.Salvage order,
      ToAgent.Cut cut,
      Admission admission)
      throws IOException {
    var point =
        new SnapshotPoint(order.step(), order.savedBy().number(), cut.snapshot(), order.shards());
    var failed = new IOException("no snapshot of " + point + " is here");
    for (var found : SnapshotCensus.of(places).complete()) {
      if (found.point().equals(point)) {
        try (var reader = SnapshotReader.open(places, found.name()).orElseThrow(() -> gone(point));
            var snapshot = reader.of(point).orElseThrow(() -> gone(point))) {
          write(snapshot, cut.shard(), storage, run, settings, admission);
          return;
        } catch (IOException | RuntimeException e) {
          e.addSuppressed(failed);
          failed = new IOException(why(e), e);
        }
      }
    }
    throw failed;
  }

  /** Every write and every commit begins here. */
  private static SpaceReclaimer room(
      Stores.Opened storage, long generation, long step, JobSpec.Checkpoint settings)
      throws IOException {
    storage.requireOwn();
    return new SpaceReclaimer(
        storage.get(), step, generation, retention(settings), storage.historyOf(generation, step));
  }

  static Retention retention(JobSpec.Checkpoint settings) {
    return new Retention(settings.retained(), settings.keepEvery());
  }

  private static IOException gone(SnapshotPoint point) {
    return new IOException("the snapshot of " + point + " is gone");
  }

  /** Makes the shards of a step a checkpoint, then removes the checkpoints that are too old. */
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
    var room = room(storage, generation, step, job.checkpoint());
    var before = SetAside.among(step, storage.get().files(step));
    room.write(() -> writer.commitParts(job.name(), step, generation, shards));
    var history = storage.historyOf(generation, step);
    try {
      var catalog = new Catalog(storage.get());
      var steps = new TreeSet<>(catalog.setAsideOutside(history));
      if (SetAside.among(step, storage.get().files(step)).size() > before.size()) {
        steps.add(step);
      }
      if (!steps.isEmpty()) {
        storage.say(setAsideLine(steps, catalog.listSetAside(), storage.place()));
      }
    } catch (IOException e) { // retention ignores those checkpoints; the next commit retries
      LOG.warn("cannot set the checkpoints of another history aside: reason={}", why(e));
    }
    prune(new Catalog(storage.get()), history, job.checkpoint());
  }

  private static String setAsideLine(Set<Long> steps, List<SetAside> all, String place) {
    return ("training has not continued from the earlier checkpoints of steps %s, so they are set"
            + " aside. What is set aside takes %s, and stays until you run: muster checkpoints"
            + " prune %s")
        .formatted(
            steps, MemoryPlan.size(all.stream().mapToLong(SetAside::sizeBytes).sum()), place);
  }

  /** Lists a run's newest checkpoints. Damage shows only when a checkpoint is read. */
  static AgentEvent.CheckpointsListed list(Stores.Opened storage, String run) {
    var stored = new ArrayList<ToMaster.Stored>();
    String problem = "";
    try {
      var all = new Catalog(storage.get()).outlines(LISTED_MAX, -1);
      for (var manifest : all.readable()) {
        if (manifest.run().equals(run)) {
          stored.add(new ToMaster.Stored(new Generation(manifest.generation()), manifest.step()));
          long bytes = manifest.shards().stream().mapToLong(Manifest.Shard::sizeBytes).sum();
          storage.get().transfers().expect(bytes); // while the ranks start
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
      catalog.outlines(steps.size(), -1).readable().forEach(m -> steps.remove((Long) m.step()));
      return steps;
    } catch (IOException | RuntimeException e) {
      return List.of();
    }
  }

  /** Removes old checkpoints. A failure costs space, but does not fail the new checkpoint. */
  private static void prune(Catalog catalog, History history, JobSpec.Checkpoint settings) {
    try {
      catalog.prune(retention(settings), history, 0);
    } catch (IOException e) {
      LOG.warn("cannot remove old checkpoints: reason={}", why(e));
    }
  }

  private static String why(Exception e) {
    LOG.warn("checkpoint: {}", e.toString());
    return e.getMessage() == null ? e.toString() : e.getMessage();
  }
}
