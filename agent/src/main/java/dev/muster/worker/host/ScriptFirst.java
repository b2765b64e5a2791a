package dev.muster.worker.host;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.state.storage.Catalog;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.time.Duration;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Gives a script precedence over Muster's files, on disk and in shared memory. It follows the
 * agent's actions and events, because the checkpoint of a stop is never skipped. Any thread.
 */
final class ScriptFirst implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(ScriptFirst.class);

  /** A recovery does not wait longer for a storage that hangs. */
  private static final Duration EXPLAINING_MAX = Duration.ofMillis(500);

  private final Checkpoints checkpoints;
  private final SaveRoom saves = new SaveRoom(this::terms, this::say);
  private final LoaderRoom loaders = new LoaderRoom();
  private volatile Consumer<String> lines = LOG::info;
  private volatile boolean training;
  private volatile boolean finished;
  private volatile long savedGeneration; // the newest in which a rank has saved
  private volatile boolean asked; // the script saves through muster.checkpoint
  private volatile FromWorker.SavesFiles savesFiles; // the newest report; null: none
  private volatile Shortage explained; // since training last began

  ScriptFirst(Checkpoints checkpoints) {
    this.checkpoints = checkpoints;
  }

  /** Sends the lines for the user to this consumer from now on. */
  void sayTo(Consumer<String> user) {
    lines = user;
  }

  void say(String line) {
    lines.accept(line);
  }

  LoaderRoom loaders() {
    return loaders;
  }

  /** Java trainers save nothing themselves. */
  private boolean hasScript() {
    JobSpec job = checkpoints.job();
    return job != null
        && job.checkpoint().saves()
        && (!job.worker().managed() || job.worker().ownGroups());
  }

  private SaveRoom.Terms terms() {
    var job = checkpoints.job();
    return new SaveRoom.Terms(
        checkpoints::openedToWrite,
        checkpoints.storage(),
        skips(job.worker().managed(), checkpoints.isDefaultStorage(), training && !asked),
        Shards.retention(job.checkpoint()),
        checkpoints.histories().trained());
  }

  /**
   * Whether a checkpoint is skipped rather than written into the script's reserve. A master counts
   * on the checkpoints of managed workers, and a user on the checkpoints in a location that the
   * user has named.
   */
  static boolean skips(boolean managed, boolean isDefaultStorage, boolean isPeriodic) {
    return isPeriodic && !managed && isDefaultStorage;
  }

  /** Whether the snapshots only hold the script's own background saves. */
  boolean storesItself() {
    return savesFiles != null && !savesFiles.durable();
  }

  /** Whether the snapshots hold a framework's files, which Muster brings to storage. */
  boolean savesFiles() {
    return savesFiles != null && savesFiles.durable();
  }

  boolean hasFinished() {
    return finished;
  }

  /** See {@link SaveRoom#before}. */
  void before(SaveRoom.Shard shard) throws IOException {
    if (hasScript()) {
      saves.before(shard);
    }
  }

  /** A checkpoint may have been added. */
  void written() {
    if (hasScript()) {
      saves.look();
    }
  }

  /** A rank of an unmanaged command wants its snapshot on storage. */
  void requested(FromWorker.Persist request) {
    if (!Boolean.TRUE.equals(request.optional())) {
      asked = true;
    }
    if (Boolean.TRUE.equals(request.last())) {
      training = false;
    }
  }

  /** Called before the agent performs the action. */
  void observe(AgentAction action) {
    switch (action) {
      case AgentAction.Tell(var _, ToWorker.Form _) -> trains();
      case AgentAction.Tell(var _, ToWorker.Halt _), AgentAction.Tell(var _, ToWorker.SaveLast _) ->
          training = false;
      case AgentAction.Signal _ -> unmanagedRankEnds();
      default -> {}
    }
  }

  /** Called before the agent's core gets the event. */
  void observe(AgentEvent event) {
    switch (event) {
      case AgentEvent.Said(var _, FromWorker.SavesFiles files) -> {
        savesFiles = files;
        if (files.durable()) {
          trains();
        }
      }
      case AgentEvent.Said(var _, FromWorker.Failed failed) when hasScript() -> {
        unmanagedRankEnds();
        Shortage.in(String.valueOf(failed.error())).ifPresent(this::failedOf);
      }
      case AgentEvent.Said(var _, FromWorker.Saved saved) -> saved(saved);
      case AgentEvent.Said(var _, FromWorker.Finished _) -> finished = true;
      case AgentEvent.WorkerEnded _ -> unmanagedRankEnds();
      case AgentEvent.StopRequested _ -> training = false;
      default -> {}
    }
  }

  private void trains() {
    training = true;
    finished = false;
    explained = null;
    written();
  }

  /** A group's first save shows which checkpoints are of its history, and so may make room. */
  private void saved(FromWorker.Saved saved) {
    if (saved.generation() > savedGeneration) {
      savedGeneration = saved.generation();
      written();
    }
  }

  private void unmanagedRankEnds() {
    if (hasScript() && !checkpoints.job().worker().managed()) {
      training = false;
    }
  }

  /** Explains the shortage before the failure is reported, which may end the run. */
  private void failedOf(Shortage shortage) {
    if (explained == shortage) {
      return;
    }
    explained = shortage;
    try {
      Thread.ofPlatform().daemon().start(() -> explain(shortage)).join(EXPLAINING_MAX);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void explain(Shortage shortage) {
    try {
      if (shortage == Shortage.SHARED_MEMORY) {
        explainSharedMemory();
      } else {
        explainDisk(shortage);
      }
    } catch (IOException | RuntimeException e) {
      LOG.warn("cannot measure Muster's own files: cause={}", e.toString());
    }
  }

  private void explainSharedMemory() {
    var places = checkpoints.places();
    loaders.exhaust();
    say(
        "the script has run out of shared memory, where Muster's snapshots take %s (%s): they go"
                .formatted(MemoryPlan.size(places.takenBytes(places.shared())), places.shared())
            + " to disk from now on. Enlarge /dev/shm (--shm-size), or use fewer loader workers");
  }

  private void explainDisk(Shortage shortage) throws IOException {
    var storage = checkpoints.opened();
    long usable = storage.usableBytes();
    long stored =
        usable == Long.MAX_VALUE
            ? 0
            : new Catalog(storage).list().stream().mapToLong(Catalog.Entry::sizeBytes).sum();
    var places = checkpoints.places();
    long snapshots = places.takenBytes(places.folder());
    // A failed save may have removed its file, so the disk need not be full any more.
    boolean yields = stored > 0 && (shortage == Shortage.UNMEASURED || usable < 2 * stored);
    if (yields) {
      saves.exhaust();
    }
    if (stored + snapshots > 0) {
      say(
          "the script could not write a file. Muster's checkpoints take %s in %s%s. %s"
              .formatted(
                  MemoryPlan.size(stored),
                  checkpoints.storage(),
                  snapshots == 0
                      ? ""
                      : ", and its snapshots %s in %s"
                          .formatted(MemoryPlan.size(snapshots), places.folder()),
                  yields
                      ? "It keeps as few as it can from now on. Free some space, pass --checkpoints"
                          + " with another location, or set muster.checkpoint.persist=0"
                      : "Free some space where the script saves"));
    }
  }

  @Override
  public void close() {
    saves.close();
  }
}
