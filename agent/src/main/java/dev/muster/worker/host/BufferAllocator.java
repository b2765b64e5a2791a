package dev.muster.worker.host;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.state.snapshot.SharedBuffers;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.snapshot.SnapshotWriter;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/** Gives a node's ranks the snapshot buffers that a {@link MemoryPlan} allows. Any thread. */
final class BufferAllocator {
  /** A checkpoint that takes longer gets a buffer of its own, so that snapshots continue. */
  private static final long BLOCKED_NS_MAX = TimeUnit.MINUTES.toNanos(5);

  private final Checkpoints checkpoints;
  private final LongSupplier nowNs;
  private final Map<WorkerId, Long> blockedSinceNs = new ConcurrentHashMap<>();
  private final NodeMemory memory;
  private final LoaderRoom loaders;
  private final ExpectedCopies copies;
  private final Consumer<AgentEvent> sink;
  private final Set<WorkerId> supplied = ConcurrentHashMap.newKeySet();
  private final Map<WorkerId, Integer> promised = new ConcurrentHashMap<>(); // buffers in all
  private FromWorker.Reserve plannedFor; // null before the first plan
  private MemoryPlan plan;
  private volatile long diskBytes; // free when the plan was made
  private int announcedCopies = -1;

  BufferAllocator(
      Checkpoints checkpoints,
      NodeMemory memory,
      ExpectedCopies copies,
      Consumer<AgentEvent> sink,
      LongSupplier nowNs) {
    this.copies = copies;
    this.nowNs = nowNs;
    this.checkpoints = checkpoints;
    this.memory = memory;
    this.loaders = checkpoints.script().loaders();
    this.sink = sink;
  }

  /**
   * Allocates a rank's buffers ahead of its first snapshot, unless more than the pages of expected
   * copies would have to be given up for them. That first snapshot may then free memory itself.
   */
  void prepare(
      WorkerId worker, FromWorker.Prepare request, SharedBuffers buffers, SnapshotPlaces places)
      throws IOException {
    long bytes = buffers.expect(request.bytes());
    if (buffers.count() > 0) {
      supplied.add(worker);
    } else if (!buffers.avoidsMemory()) {
      int wanted = MemoryPlan.wanted(checkpoints.job(), request.hasReplicas(), request.onGpu());
      if (admits(worker, request, bytes, wanted, places)
          || copies.giveUp() && admits(worker, request, bytes, wanted, places)) {
        buffers.allocate(wanted, places.shared());
        supplied.add(worker);
      }
    }
    if (!request.hasReplicas()) {
      copies.saves(new ExpectedCopies.Share(request.savers(), bytes));
      copies.ofPartners();
    }
  }

  /** Ranks that are still allocating count in full, so the answer errs towards false. */
  private boolean admits(
      WorkerId worker, FromWorker.Prepare request, long bytes, int wanted, SnapshotPlaces places)
      throws IOException {
    supplied.remove(worker);
    long stateBytes = bytes * Math.max(1, request.savers() - supplied.size());
    long memoryBytes =
        memory.forSnapshots(request.onGpu()) - request.savers() * request.keepFreeBytes();
    long sharedBytes = loaders.forSnapshots(places.shared());
    return new MemoryPlan(stateBytes, wanted, memoryBytes, sharedBytes).copies() == wanted;
  }

  /**
   * Returns the buffer for a snapshot that has been described; empty while all buffers are being
   * read.
   *
   * @param bytes the size of one buffer
   */
  Optional<SharedBuffers.Region> reserve(
      WorkerId worker,
      FromWorker.Reserve request,
      SharedBuffers buffers,
      long bytes,
      SnapshotPlaces places)
      throws IOException {
    if (!request.hasReplicas()) {
      copies.saves(new ExpectedCopies.Share(request.savers(), bytes));
    }
    if (buffers.count() == 0) {
      supplied.remove(worker);
      var chosen = plan(worker, request, bytes, places);
      if (chosen.copies() > 0 && !buffers.avoidsMemory()) {
        buffers.allocate(1, places.shared());
        promised.put(worker, request.last() ? 1 : chosen.copies());
      } else if (request.last()) {
        buffers.allocate(1, orShared(bytes, places));
      } else {
        buffers.allocate(copiesOnDisk(chosen, places), places.folder());
      }
      supplied.add(worker);
    } else if (wanted(request) > buffers.count()) {
      grow(MemoryPlan.COPIES_MAX, request, buffers, bytes, places);
      if (buffers.count() == 1 && buffers.isInMemory() && !request.last()) {
        replan(worker, request, buffers, bytes, places);
      }
    }
    var held = checkpoints.held();
    int count = Math.max(buffers.count(), promised.getOrDefault(worker, 0));
    boolean inPlace = bytes >= HeldSnapshots.IN_PLACE_BYTES_MIN && count > 1;
    held.inPlace(checkpoints.snapshotsOf(worker), inPlace);
    Predicate<SnapshotPoint> needed =
        point ->
            checkpoints.awaits(point)
                || buffers.count() > 1
                    && List.of(point.generation(), point.step()).equals(request.keeps());
    if (inPlace && buffers.holds(held::isHeld)) {
      // All ranks have the copied step, so they need no other step in common.
      Predicate<SnapshotPoint> kept = buffers.holds(held::isCopied) ? checkpoints::awaits : needed;
      var region = besideHeld(request, buffers, kept);
      if (region.isEmpty() && (request.last() || isBlockedForLong(worker))) {
        grow(MemoryPlan.COPIES_MAX + 1, request, buffers, bytes, places);
        region = besideHeld(request, buffers, kept);
      }
      region.ifPresent(_ -> blockedSinceNs.remove(worker));
      return region;
    }
    var region = buffers.reserve(needed);
    boolean keeps =
        request.keeps() != null; // one buffer is kept, and the other may be read for long
    if (region.isEmpty() && (request.last() || keeps)) {
      grow(keeps ? buffers.count() + 1 : MemoryPlan.COPIES_MAX, request, buffers, bytes, places);
      return buffers.reserve(needed);
    }
    return region;
  }

  /**
   * A first snapshot waits only for its own buffer. This method allocates the second buffer, once
   * that snapshot is complete.
   *
   * @throws IllegalStateException there is no space any more; the next snapshot tries again
   */
  void completed(WorkerId worker, SharedBuffers buffers, SnapshotPlaces places) {
    var count = promised.remove(worker);
    if (count != null && buffers.count() > 0) {
      buffers.allocate(count, places.shared());
    }
  }

  /** The last snapshot may replace a step that is still being copied, since no snapshot follows. */
  private Optional<SharedBuffers.Region> besideHeld(
      FromWorker.Reserve request, SharedBuffers buffers, Predicate<SnapshotPoint> kept) {
    var held = checkpoints.held();
    return buffers
        .reserve(kept.or(held::isHeld))
        .or(() -> request.last() ? buffers.reserve(kept.or(held::isCopied)) : Optional.empty());
  }

  private boolean isBlockedForLong(WorkerId worker) {
    long sinceNs = blockedSinceNs.computeIfAbsent(worker, _ -> nowNs.getAsLong());
    return nowNs.getAsLong() - sinceNs > BLOCKED_NS_MAX;
  }

  /** The script's own saves may go to the same disk. */
  private int copiesOnDisk(MemoryPlan chosen, SnapshotPlaces places) {
    int copies = chosen.copiesOnDisk(diskBytes);
    if (copies == 0) {
      throw new IllegalStateException(
          "no space for a snapshot of %s: shared memory is short, and %s has %s free, which the"
                  .formatted(
                      MemoryPlan.size(chosen.stateBytes()),
                      places.folder(),
                      MemoryPlan.size(diskBytes))
              + " script's own saves may need; enlarge /dev/shm (--shm-size) or the memory limit,"
              + " or free some space there");
    }
    return copies;
  }

  /** Returns the folder for a file that a rank cannot do without. */
  Path choose(long bytes, SnapshotPlaces places) {
    return loaders.forSnapshots(places.shared()) < bytes
        ? orShared(bytes, places)
        : places.choose(bytes);
  }

  private static Path orShared(long bytes, SnapshotPlaces places) {
    return usableBytes(places.folder()) >= bytes ? places.folder() : places.choose(bytes);
  }

  private static long usableBytes(Path folder) {
    return folder.toFile().getUsableSpace();
  }

  /**
   * Moves the next snapshot to disk if the script has taken most of the shared memory left for it.
   */
  void giveBack(WorkerId worker, SnapshotWriter writer, SnapshotPlaces places) {
    if (writer.isInMemory()
        && loaders.isShort(places.shared())
        && !copies.giveUp()
        && usableBytes(places.folder()) >= 2 * places.takenBytes(places.shared())) {
      moveToDisk(worker, writer);
    }
  }

  private synchronized void moveToDisk(WorkerId worker, SnapshotWriter writer) {
    writer.avoidMemory();
    if (announcedCopies != 0) {
      announcedCopies = 0;
      var line =
          "the node's shared memory is too small for snapshots beside the script's loader workers:"
              + " snapshots go to disk, which is slower; enlarge /dev/shm (--shm-size)";
      sink.accept(new AgentEvent.Said(worker, new FromWorker.Tuned(line)));
    }
  }

  private int wanted(FromWorker.Reserve request) {
    return MemoryPlan.wanted(checkpoints.job(), request.hasReplicas(), request.onGpu());
  }

  private void grow(
      int count,
      FromWorker.Reserve request,
      SharedBuffers buffers,
      long bytes,
      SnapshotPlaces places)
      throws IOException {
    var another = measure(bytes * request.savers(), 1, request, places);
    if (another.copies() == 0 && copies.giveUp()) {
      another = measure(bytes * request.savers(), 1, request, places);
    }
    int fitting =
        buffers.isInMemory()
            ? another.copies()
            : another.copiesOnDisk(usableBytes(places.folder()));
    if (fitting > 0) {
      buffers.allocate(count, places.shared());
    }
  }

  /**
   * The room for a planned second buffer has gone. As in a first plan, the spares yield before that
   * buffer does, and the user learns that a snapshot overwrites the only one.
   */
  private synchronized void replan(
      WorkerId worker,
      FromWorker.Reserve request,
      SharedBuffers buffers,
      long bytes,
      SnapshotPlaces places)
      throws IOException {
    if (announcedCopies == 1) {
      return;
    }
    var both = measure(bytes * request.savers(), MemoryPlan.COPIES_MAX, request, places).withOne();
    if (both.givesUpSpare()) {
      memory.giveUpSpares(both.figures());
      grow(MemoryPlan.COPIES_MAX, request, buffers, bytes, places);
    }
    if (buffers.count() == 1) {
      announce(worker, both);
    }
  }

  /** The ranks of a node allocate at the same step, so the first of them plans for all. */
  private synchronized MemoryPlan plan(
      WorkerId worker, FromWorker.Reserve request, long bytes, SnapshotPlaces places)
      throws IOException {
    if (plannedFor != null
        && plannedFor.generation() == request.generation()
        && plannedFor.step() == request.step()) {
      return plan;
    }
    long stateBytes = bytes * Math.max(1, request.savers() - supplied.size());
    int wanted = request.last() ? 1 : wanted(request);
    plan = measure(stateBytes, wanted, request, places);
    if (plan.copies() < wanted && copies.giveUp()) {
      plan = measure(stateBytes, wanted, request, places);
    }
    if (plan.givesUpSpare()) {
      memory.giveUpSpares(plan.figures());
      plan = measure(stateBytes, wanted, request, places);
    }
    plannedFor = request;
    diskBytes = usableBytes(places.folder());
    announce(worker, plan);
    return plan;
  }

  private void announce(WorkerId worker, MemoryPlan chosen) {
    var notice = chosen.notice();
    if (notice.isPresent() && chosen.copies() != announcedCopies) {
      announcedCopies = chosen.copies();
      sink.accept(new AgentEvent.Said(worker, new FromWorker.Tuned(notice.get())));
    }
  }

  private MemoryPlan measure(
      long stateBytes, int wanted, FromWorker.Reserve request, SnapshotPlaces places)
      throws IOException {
    long sharedBytes = loaders.forSnapshots(places.shared());
    long keptFree = request.savers() * Objects.requireNonNullElse(request.keepFreeBytes(), 0L);
    long memoryBytes = memory.forSnapshots(request.onGpu()) - keptFree;
    return new MemoryPlan(stateBytes, wanted, memoryBytes, sharedBytes);
  }

  void ended(WorkerId worker) {
    promised.remove(worker);
    blockedSinceNs.remove(worker);
    supplied.remove(worker);
  }
}
