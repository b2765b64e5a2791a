package dev.muster.worker.host;

import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.History;
import dev.muster.state.storage.Reserve;
import dev.muster.state.storage.Retention;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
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

  /** Leaves room for the script's small files, and the run's logs and journal. */
  private static final long SLACK_BYTES = 8L << 20;

  private static final long ALL_BYTES = Long.MAX_VALUE / 2;
  private static final long WRITTEN_BYTES_PER_MS = 4 << 20;
  private static final long LOOK_MS_MIN = 250;
  private static final long LOOK_MS_MAX = 30_000;

  /**
   * Where the checkpoints are, and what may happen to them at this moment.
   *
   * @param skips see {@link Reserve}
   * @param trained empty while any checkpoint may still be the only one that loads
   */
  record Terms(
      Source storage,
      String place,
      boolean skips,
      Retention retention,
      Optional<History> trained) {}

  /** Opens the storage, unless another run has taken it over. */
  interface Source {
    CheckpointStorage get() throws IOException;
  }

  /**
   * One rank's part of a checkpoint.
   *
   * @param stateBytes the size of all shards together; 0: unknown
   */
  record Shard(long step, History history, long bytes, int shards, long stateBytes) {}

  private final Supplier<Terms> terms;
  private final Consumer<String> say;
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("agent-room").factory());
  private final AtomicBoolean saidDeleted = new AtomicBoolean();
  private volatile long stateBytes; // an estimate that saves listings; 0: none yet
  private volatile boolean exhausted;
  private Future<?> next; // used only by the executor's thread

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
    var catalog = new Catalog(storage);
    var entries = catalog.list(shard.history());
    long newest = catalog.newestValid(entries);
    long written = sizeOf(entries, shard.step());
    long state = Math.max(shard.stateBytes(), sizeOf(entries, newest));
    long remaining = Math.max(shard.bytes(), state - written);
    var reserve =
        new Reserve(reserveBytes(Math.max(state, remaining)), now.skips(), now.retention());
    var decision = reserve.decide(entries, newest, shard.step(), storage.usableBytes() - remaining);
    if (!decision.writes()) {
      throw new IOException(
          "a checkpoint of %s in %s would leave too little room for the script's own saves (%s are"
                  .formatted(MemoryPlan.size(state), now.place(), MemoryPlan.size(usable))
              + " free); snapshots still survive a failed rank. Free some space, or pass"
              + " --checkpoints with another location");
    }
    makeRoom(catalog, shard.history(), decision, now);
  }

  /** Checks the free space again, since the checkpoints or the terms have changed. */
  void look() {
    try {
      thread.execute(this::watch);
    } catch (RejectedExecutionException closing) {
      LOG.debug("closing, the storage is no longer watched");
    }
  }

  /**
   * The script's save has failed, so from now on every checkpoint that may be deleted makes room.
   */
  void exhaust() {
    exhausted = true;
    look();
  }

  /** Checks the free space, and again when the script could have reached the reserve. */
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

  /** Deletes checkpoints for the reserve. Returns false if the reserve cannot be restored. */
  private boolean giveBack(CheckpointStorage storage, Terms now) throws IOException {
    if (now.trained().isEmpty()) {
      return false;
    }
    var catalog = new Catalog(storage);
    var entries = catalog.list(now.trained().get());
    long newest = catalog.newestValid(entries);
    if (newest == Retention.NONE_VALID) {
      return false;
    }
    stateBytes = sizeOf(entries, newest);
    var reserve = new Reserve(reserveBytes(stateBytes), now.skips(), now.retention());
    var decision = reserve.decide(entries, newest, Reserve.NO_STEP, storage.usableBytes());
    makeRoom(catalog, now.trained().get(), decision, now);
    return storage.usableBytes() >= reserve.bytes();
  }

  private long reserveBytes(long state) {
    return exhausted ? ALL_BYTES : state + SLACK_BYTES;
  }

  private static long sizeOf(List<Catalog.Entry> entries, long step) {
    return entries.stream().filter(e -> e.step() == step).mapToLong(e -> e.sizeBytes()).sum();
  }

  private void makeRoom(Catalog catalog, History history, Reserve.Decision decision, Terms now)
      throws IOException {
    for (long step : decision.unfinished()) {
      catalog.removeUnfinished(step);
    }
    long missing = decision.missingBytes();
    boolean deletes = missing > 0 && !catalog.prune(now.retention(), history, missing).isEmpty();
    if (deletes && !saidDeleted.getAndSet(true)) {
      say.accept(
          "the disk of %s is short of room for the script's own saves: Muster keeps fewer"
                  .formatted(now.place())
              + " checkpoints. Free some space, or pass --checkpoints with another location");
    }
  }

  @Override
  public void close() {
    thread.shutdownNow();
  }
}
