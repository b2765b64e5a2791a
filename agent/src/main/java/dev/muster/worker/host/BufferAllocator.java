package dev.muster.worker.host;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.worker.NamedTensor;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.checkpoint.snapshot.SharedBuffers;
import dev.muster.worker.checkpoint.snapshot.SnapshotPlaces;
import dev.muster.worker.checkpoint.snapshot.SnapshotPoint;
import dev.muster.worker.checkpoint.snapshot.SnapshotWriter;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Gives a node's ranks the snapshot buffers that a {@link MemoryPlan} allows. Any thread. */
final class BufferAllocator {
  private final Checkpoints checkpoints;
  private final NodeMemory memory;
  private final LoaderRoom loaders;
  private final Consumer<AgentEvent> sink;
  private final Set<WorkerId> supplied = ConcurrentHashMap.newKeySet();
  private FromWorker.Reserve plannedFor; // null before the first plan
  private MemoryPlan plan;
  private volatile long diskBytes; // free when the plan was made
  private int announcedCopies = -1;

  BufferAllocator(Checkpoints checkpoints, NodeMemory memory, Consumer<AgentEvent> sink) {
    this.checkpoints = checkpoints;
    this.memory = memory;
    this.loaders = checkpoints.script().loaders();
    this.sink = sink;
  }

  /**
   * Returns the buffer for a snapshot that has been described; empty while all are being read.
   *
   * @param bytes of one buffer
   */
  Optional<SharedBuffers.Region> reserve(
      WorkerId worker,
      FromWorker.Reserve request,
      SharedBuffers buffers,
      long bytes,
      SnapshotPlaces places)
      throws IOException {
    if (buffers.count() == 0) {
      supplied.remove(worker);
      var chosen = plan(worker, request, bytes, places);
      if (chosen.copies() > 0 && !buffers.avoidsMemory()) {
        buffers.allocate(request.last() ? 1 : chosen.copies(), places.shared());
      } else if (request.last()) {
        buffers.allocate(1, orShared(bytes, places));
      } else {
        buffers.allocate(copiesOnDisk(chosen, places), places.folder());
      }
      supplied.add(worker);
    } else if (wanted(request) > buffers.count()) {
      grow(MemoryPlan.COPIES_MAX, request, buffers, bytes, places);
    }
    Predicate<SnapshotPoint> needed =
        point ->
            checkpoints.awaits(point)
                || buffers.count() > 1
                    && List.of(point.generation(), point.step()).equals(request.keeps());
    var region = buffers.reserve(needed);
    boolean keeps =
        request.keeps() != null; // one buffer is kept, and the other may be read for long
    if (region.isEmpty() && (request.last() || keeps)) {
      grow(keeps ? buffers.count() + 1 : MemoryPlan.COPIES_MAX, request, buffers, bytes, places);
      return buffers.reserve(needed);
    }
    return region;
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

  /** Before a small state is copied: its two snapshots leave the loader workers their room too. */
  void placeCopies(
      WorkerId worker, SnapshotWriter writer, List<NamedTensor> state, SnapshotPlaces places) {
    long bytes = MemoryPlan.COPIES_MAX * state.stream().mapToLong(t -> t.memory().byteSize()).sum();
    if (!writer.isPlaced() && loaders.forSnapshots(places.shared()) < bytes) {
      if (usableBytes(places.folder()) >= 2 * bytes) {
        moveToDisk(worker, writer);
      }
    } else {
      giveBack(worker, writer, places);
    }
  }

  /**
   * Before a snapshot: it goes to disk if the script has taken most of the room that it was left.
   */
  void giveBack(WorkerId worker, SnapshotWriter writer, SnapshotPlaces places) {
    if (writer.isInMemory()
        && loaders.isShort(places.shared())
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
    int fitting =
        buffers.isInMemory()
            ? another.copies()
            : another.copiesOnDisk(usableBytes(places.folder()));
    if (fitting > 0) {
      buffers.allocate(count, places.shared());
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
    if (plan.givesUpSpare()) {
      memory.giveUpSpares(plan.figures());
      plan = measure(stateBytes, wanted, request, places);
    }
    plannedFor = request;
    diskBytes = usableBytes(places.folder());
    var notice = plan.notice();
    if (notice.isPresent() && plan.copies() != announcedCopies) {
      announcedCopies = plan.copies();
      sink.accept(new AgentEvent.Said(worker, new FromWorker.Tuned(notice.get())));
    }
    return plan;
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
    supplied.remove(worker);
  }
}
