package dev.muster.worker.host;

import dev.muster.protocol.job.JobSpec;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warns the user about the checkpoint storage: that a stop could not save in time, or that deleted
 * checkpoints still cost money. Any thread.
 */
final class StorageWarnings {
  private static final Logger LOG = LoggerFactory.getLogger(StorageWarnings.class);

  private final StopForecast forecast = new StopForecast();
  private final AtomicBoolean askedPolicy = new AtomicBoolean();
  private volatile Consumer<String> user; // null before the first shard

  /** A shard begins to be written, outside of a stop. */
  void writes(long generation, long step, Consumer<String> lines) {
    user = lines;
    forecast.writes(generation, step, System.nanoTime());
  }

  /** This node has made the step a checkpoint. */
  void committed(long generation, long step, JobSpec job, Stores.Opened storage) {
    if (user == null) {
      return;
    }
    forecast.committed(generation, step, job, System.nanoTime()).ifPresent(user);
    if (Storages.remote(storage.place()) && !askedPolicy.getAndSet(true)) {
      Thread.ofPlatform().daemon().name("agent-bucket").start(() -> askPolicy(storage));
    }
  }

  private void askPolicy(Stores.Opened storage) {
    try {
      storage.get().keepsDeleted().ifPresent(user);
    } catch (IOException | RuntimeException e) { // a job's credentials rarely allow this
      LOG.info("cannot tell whether the bucket keeps deleted files: reason={}", e.getMessage());
    }
  }
}
