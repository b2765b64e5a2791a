package dev.muster.worker.host;

import dev.muster.worker.checkpoint.storage.Catalog;
import dev.muster.worker.checkpoint.storage.CheckpointStorage;
import dev.muster.worker.checkpoint.storage.Reserve;
import dev.muster.worker.checkpoint.storage.Verification;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the size of one checkpoint free for a script's own saves, as a {@link Reserve} decides:
 * before each write, and on a thread of its own in between. Any thread.
 */
final class SaveRoom implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(SaveRoom.class);

  /** For the script's small files, and the run's logs and journal. */
  private static final long SLACK_BYTES = 8L << 20;

  private static final long ALL_BYTES = Long.MAX_VALUE / 2;
  private static final long WRITTEN_BYTES_PER_MS = 4 << 20;
  private static final long LOOK_MS_MIN = 250;
  private static final long LOOK_MS_MAX = 30_000;

  /** Where the checkpoints are, and what may happen to them at this moment. */
  record Terms(Source storage, String place, Reserve.Newest newest, long keepEvery) {}

  /** Opens the storage, unless another run has taken it over. */
  interface Source {
    CheckpointStorage get() throws IOException;
  }

  /**
   * One rank's part of a checkpoint.
   *
   * @param stateBytes the size of all shards together; 0: unknown
   */
  record Shard(long step, String file, long bytes, int shards, long stateBytes) {}

  private final Supplier<Terms> terms;
  private final Consumer<String> say;
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("agent-room").factory());
  private final AtomicBoolean saidDeleted = new AtomicBoolean();
  private final AtomicBoolean saidReplaced = new AtomicBoolean();
  private final AtomicBoolean saidNone = new AtomicBoolean();
  private volatile long stateBytes; // an estimate that saves listings; 0: none yet
  private volatile boolean exhausted;
  private Future<?> next; // its thread only

  SaveRoom(Supplier<Terms> terms, Consumer<String> say) {
    this.terms = terms;
    this.say = say;
  }

  /**
   * Makes room for the rest of a checkpoint and for the reserve.
   *
   * @throws IOException the checkpoint is not to be written
   */
  void before(Shard shard) throws IOException {
    var now = terms.get();
    var storage = now.storage().get();
    long usable = storage.usableBytes();
    long expected = shard.stateBytes() > 0 ? shard.stateBytes() : shard.bytes() * shard.shards();
    stateBytes = Math.max(stateBytes, expected);
    if (usable == Long.MAX_VALUE || usable - stateBytes >= reserveBytes(stateBytes)) {
      return;
    }
    var entries = new Catalog(storage).list();
    long newest = newestValid(storage);
    long written = sizeOf(entries, shard.step());
    long state = Math.max(shard.stateBytes(), sizeOf(entries, newest));
    long rest = Math.max(shard.bytes(), state - written);
    var reserve = new Reserve(reserveBytes(Math.max(state, rest)), now.newest(), now.keepEvery());
    var decision = reserve.decide(entries, newest, shard.step(), storage.usableBytes() - rest);
    if (!decision.writes()) {
      throw new IOException(
          "a checkpoint of %s in %s would leave too little room for the script's own saves (%s are"
                  .formatted(MemoryPlan.size(state), now.place(), MemoryPlan.size(usable))
              + " free); snapshots still survive a failed rank. Free some space, or pass"
              + " --checkpoints with another location");
    }
    boolean replaces = decision.deleted().contains(newest);
    if (replaces) { // Other agents take a folder without any step for deleted.
      storage.put(shard.step(), shard.file()).close();
    }
    delete(storage, decision.deleted());
    if (replaces) {
      sayOnce(
          saidReplaced,
          now,
          "deletes its last checkpoint before it writes the next, so a host that is lost meanwhile"
              + " leaves none");
    } else if (!decision.deleted().isEmpty()) {
      sayOnce(saidDeleted, now, "keeps fewer checkpoints");
    }
  }

  /** The checkpoints or the terms have changed. */
  void look() {
    try {
      thread.execute(this::watch);
    } catch (RejectedExecutionException closing) {
      LOG.debug("closing, the storage is no longer watched");
    }
  }

  /** The script's save has failed, so it gets all that may be deleted from now on. */
  void exhaust() {
    exhausted = true;
    look();
  }

  /** Looks again when the script could have reached the reserve. */
  private void watch() {
    if (next != null) {
      next.cancel(false);
    }
    try {
      var now = terms.get();
      var storage = now.storage().get();
      if (storage.usableBytes() == Long.MAX_VALUE) {
        return;
      }
      boolean hasRoom = stateBytes > 0 && storage.usableBytes() >= reserveBytes(stateBytes);
      if (hasRoom || giveBack(storage, now)) {
        long ms = (storage.usableBytes() - reserveBytes(stateBytes)) / WRITTEN_BYTES_PER_MS;
        ms = Math.clamp(ms, LOOK_MS_MIN, LOOK_MS_MAX);
        next = thread.schedule(this::watch, ms, TimeUnit.MILLISECONDS);
      }
    } catch (IOException | RuntimeException e) {
      LOG.info("the storage is not watched until the next checkpoint: cause={}", e.toString());
    }
  }

  /** Returns false if nothing is left to give. */
  private boolean giveBack(CheckpointStorage storage, Terms now) throws IOException {
    var entries = new Catalog(storage).list();
    long newest = newestValid(storage);
    if (newest == Reserve.NO_STEP) {
      return false;
    }
    stateBytes = sizeOf(entries, newest);
    var reserve = new Reserve(reserveBytes(stateBytes), now.newest(), now.keepEvery());
    var deleted = reserve.decide(entries, newest, Reserve.NO_STEP, storage.usableBytes()).deleted();
    delete(storage, deleted);
    if (deleted.contains(newest)) {
      sayOnce(
          saidNone,
          now,
          "has deleted its last checkpoint, so after the loss of a host only the script's remain");
    } else if (!deleted.isEmpty()) {
      sayOnce(saidDeleted, now, "keeps fewer checkpoints");
    }
    return storage.usableBytes() >= reserve.bytes();
  }

  private long reserveBytes(long state) {
    return exhausted ? ALL_BYTES : state + SLACK_BYTES;
  }

  private static long newestValid(CheckpointStorage storage) throws IOException {
    var choice = new Catalog(storage).newestValid(Long.MAX_VALUE, Verification.Depth.SIZES);
    return choice.step().orElse(Reserve.NO_STEP);
  }

  private static long sizeOf(List<Catalog.Entry> entries, long step) {
    return entries.stream().filter(e -> e.step() == step).mapToLong(e -> e.sizeBytes()).sum();
  }

  private static void delete(CheckpointStorage storage, List<Long> steps) throws IOException {
    for (long step : steps) {
      LOG.info("a checkpoint is deleted to leave room for the script: step={}", step);
      storage.delete(step);
    }
  }

  private void sayOnce(AtomicBoolean said, Terms now, String outcome) {
    if (!said.getAndSet(true)) {
      say.accept(
          "the disk of %s is short of room for the script's own saves: Muster %s. Free some space,"
                  .formatted(now.place(), outcome)
              + " or pass --checkpoints with another location");
    }
  }

  @Override
  public void close() {
    thread.shutdownNow();
  }
}
