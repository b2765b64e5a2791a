package dev.muster.worker.host;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.checkpoint.snapshot.SharedBuffers;
import dev.muster.worker.checkpoint.snapshot.SnapshotPlaces;
import dev.muster.worker.checkpoint.snapshot.SnapshotPoint;
import java.io.IOException;
import java.nio.file.Files;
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
  private final Consumer<AgentEvent> sink;
  private final Set<WorkerId> supplied = ConcurrentHashMap.newKeySet();
  private FromWorker.Reserve plannedFor; // null before the first plan
  private MemoryPlan plan;
  private int announcedCopies = -1;

  BufferAllocator(Checkpoints checkpoints, NodeMemory memory, Consumer<AgentEvent> sink) {
    this.checkpoints = checkpoints;
    this.memory = memory;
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
      boolean onDisk = chosen.copies() == 0;
      int copies = onDisk ? chosen.wanted() : chosen.copies();
      buffers.allocate(request.last() ? 1 : copies, onDisk ? places.folder() : places.shared());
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
    if (measure(bytes * request.savers(), 1, request, places).copies() > 0) {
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
    long sharedBytes = Files.getFileStore(places.shared()).getUsableSpace();
    long keptFree = request.savers() * Objects.requireNonNullElse(request.keepFreeBytes(), 0L);
    long memoryBytes = memory.forSnapshots(request.onGpu()) - keptFree;
    return new MemoryPlan(stateBytes, wanted, memoryBytes, sharedBytes);
  }

  void ended(WorkerId worker) {
    supplied.remove(worker);
  }
}
