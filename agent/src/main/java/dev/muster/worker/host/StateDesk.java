package dev.muster.worker.host;

import dev.muster.os.NearDevice;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import dev.muster.state.snapshot.SharedBuffers;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.snapshot.SnapshotWriter;
import dev.muster.state.storage.MappedState;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes snapshots for workers that have no writer of their own, such as those in Python, and reads
 * saved states for them: the worker writes its state into the snapshot's buffer. To the agent's
 * core it is as if the worker had saved by itself. Snapshots of different workers are completed at
 * the same time, and so are their recalls.
 */
final class StateDesk implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(StateDesk.class);

  private static final String SAVES = "saves";

  private final Pages pages;
  private final Checkpoints checkpoints;

  private final ExecutorService preparing =
      new ThreadPoolExecutor(
          0,
          1,
          0,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(),
          Thread.ofPlatform().daemon().name("agent-pages").factory(),
          new ThreadPoolExecutor.DiscardPolicy());
  private final ExpectedCopies copies;
  private final BufferAllocator allocator;
  private final BiConsumer<WorkerId, ToWorker> answers;
  private final Consumer<AgentEvent> sink;
  private final BatchQueue queue = new BatchQueue("agent-states");
  private final Map<WorkerId, SnapshotWriter> writers = new ConcurrentHashMap<>();
  private final Map<WorkerId, String> gpus = new ConcurrentHashMap<>(); // their PCI addresses
  private volatile long resuming; // the newest generation whose ranks have asked for a state
  private final Recalls recalls;
  private final ShardReports shardReports;

  StateDesk(
      Pages pages,
      Checkpoints checkpoints,
      NodeMemory memory,
      BiConsumer<WorkerId, ToWorker> answers,
      Consumer<AgentEvent> sink) {
    this.pages = pages;
    this.checkpoints = checkpoints;

    this.copies = new ExpectedCopies(checkpoints, memory, preparing);
    this.allocator = new BufferAllocator(checkpoints, memory, copies, sink, System::nanoTime);
    this.recalls = new Recalls(pages, checkpoints, bytes -> allocator.choose(bytes, places()));
    this.answers = answers;
    this.sink = sink;
    this.shardReports = new ShardReports(sink);
  }

  ExpectedCopies copies() {
    return copies;
  }

  /** Handles a message about saved state, and returns false for any other; any thread. */
  boolean takes(WorkerId worker, FromWorker message) {
    checkpoints.histories().observe(message);
    boolean reads = message instanceof FromWorker.FindState || message instanceof FromWorker.Recall;
    if (reads && checkpoints.script().loaders().isExhausted()) {
      execute(this::leaveSharedMemory);
    }
    return switch (message) {
      case FromWorker.Prepare m -> {
        Optional.ofNullable(m.gpuAddress()).ifPresent(address -> gpus.put(worker, address));
        yield nearGpu(worker, () -> prepare(worker, m));
      }
      case FromWorker.Reserve m -> {
        Optional.ofNullable(m.gpuAddress()).ifPresent(address -> gpus.put(worker, address));
        announceIfLast(worker, m, m.last());
        yield nearGpu(worker, () -> reserve(worker, m));
      }
      case FromWorker.Filled m -> nearGpu(worker, () -> filled(worker, m));

      case FromWorker.Recall recall -> resume(worker, recall);
      case FromWorker.Persist persist -> {
        announceIfLast(worker, persist, Boolean.TRUE.equals(persist.last()));
        yield execute(() -> persist(worker, persist));
      }
      // The listing that follows has the snapshots of all earlier requests.
      case FromWorker.FindState m -> {
        resuming = m.generation();
        recalls.supersede(m.generation());
        yield execute(() -> sink.accept(new AgentEvent.Said(worker, m)));
      }
      case FromWorker.Note note -> {
        queue.inAnyBatch(worker, () -> note(worker, note));
        yield true;
      }
      default -> false;
    };
  }

  /** The core ends a fallback checkpoint when the last save begins. */
  private void announceIfLast(WorkerId worker, FromWorker request, boolean isLast) {
    if (isLast) {
      sink.accept(new AgentEvent.Said(worker, request));
    }
  }

  /** Runs work that allocates or reads a buffer near the worker's GPU. */
  private boolean nearGpu(WorkerId worker, Runnable work) {
    return inParallel(
        worker,
        () -> {
          try (var _ = NearDevice.of(gpus.get(worker))) {
            work.run();
          }
        });
  }

  /**
   * Runs the work after this worker's earlier requests, and concurrently with other workers'
   * requests.
   */
  private boolean inParallel(WorkerId worker, Runnable work) {
    queue.inBatch(SAVES, worker, work);
    return true;
  }

  /** Runs the work after all earlier requests. */
  private boolean execute(Runnable work) {
    queue.alone(work);
    return true;
  }

  /**
   * Runs concurrently with the other recalls of that state, but never with a save, because a recall
   * rolls snapshots back.
   */
  private boolean resume(WorkerId worker, FromWorker.Recall m) {
    recalls.supersede(m.generation());
    if (m.prefixes() != null) { // a rank that saves files rolls nothing back
      return inParallel(worker, () -> recall(worker, m));
    }
    var state = List.of(m.generation(), m.restoreGeneration(), m.startStep());
    queue.inBatch(state, worker, () -> recall(worker, m));
    return true;
  }

  private String name(WorkerId worker) {
    return checkpoints.snapshotsOf(worker);
  }

  /** Moves the snapshots of ended ranks to disk. A living rank moves with its next snapshot. */
  private void leaveSharedMemory() {
    copies.giveUp();
    var places = checkpoints.places();
    var written = writers.keySet().stream().map(this::name).toList();
    try {
      places.names().stream()
          .filter(name -> !written.contains(name) && !Peers.isCopy(name))
          .forEach(places::moveToDisk);
    } catch (RuntimeException e) {
      LOG.warn("snapshots stay in shared memory: reason={}", e.getMessage());
    }
  }

  private void note(WorkerId worker, FromWorker.Note m) {
    var refused = new ToWorker.Noted(null, "only a named run stores notes");
    answers.accept(worker, checkpoints.notes().map(notes -> notes.answer(m)).orElse(refused));
  }

  private void persist(WorkerId worker, FromWorker.Persist m) {
    checkpoints.persist(
        name(worker),
        m,
        line -> sink.accept(new AgentEvent.Said(worker, new FromWorker.Tuned(line))),
        () -> sink.accept(new AgentEvent.CheckpointCommitted(m.generation(), m.step(), "")),
        problem -> {
          // The rank has resumed from a copy, so no save of this process has failed.
          boolean isOfOtherHost = m.generation() < resuming && problem.startsWith(Shards.GONE);
          if (!Boolean.TRUE.equals(m.optional()) && !isOfOtherHost) {
            shardReports.report(
                name(worker),
                new AgentEvent.CheckpointCommitted(m.generation(), m.step(), problem));
          }
          answers.accept(
              worker,
              new ToWorker.Persisted(m.generation(), m.step(), isOfOtherHost ? "" : problem));
        });
  }

  private void prepare(WorkerId worker, FromWorker.Prepare m) {
    List<SharedBuffers.Region> regions = List.of();
    try {
      var buffers = buffers(worker);
      allocator.prepare(worker, m, buffers, places());
      regions = buffers.regions();
    } catch (IOException | RuntimeException e) {
      LOG.info("buffers are left to the first snapshot: worker={} reason={}", worker, e.toString());
    }
    answers.accept(
        worker,
        new ToWorker.Prepared(
            regions.isEmpty() ? null : regions.getFirst().file().toString(),
            regions.stream().map(SharedBuffers.Region::offset).toList(),
            regions.stream().map(SharedBuffers.Region::bytes).toList()));
  }

  private SharedBuffers buffers(WorkerId worker) {
    if (!writers.containsKey(worker)) {
      checkpoints.held().passOn(name(worker));
    }
    return writer(worker).shared();
  }

  private static ToWorker.Reserved answer(SharedBuffers.Region r) {
    return new ToWorker.Reserved(r.file().toString(), r.offset(), r.bytes(), r.dataOffset(), null);
  }

  private void reserve(WorkerId worker, FromWorker.Reserve m) {
    ToWorker answer;
    try (var arena = Arena.ofConfined()) {
      var buffers = buffers(worker);
      allocator.giveBack(worker, writer(worker), places());
      var point = new SnapshotPoint(m.step(), m.generation(), m.shard(), m.shards());
      long bytes = buffers.describe(point, MappedState.read(file(worker), arena));
      checkpoints.expect(bytes * Math.max(1, m.savers()));
      answer =
          allocator
              .reserve(worker, m, buffers, bytes, places())
              .map(StateDesk::answer)
              .orElse(new ToWorker.Reserved(null, 0, 0, 0, null));
    } catch (IOException | RuntimeException e) {
      answer = new ToWorker.Reserved(null, 0, 0, 0, problem(worker, m.step(), e));
    }
    answers.accept(worker, answer);
  }

  /** Ranks that compute on CPUs lose all the time that the checksums take. */
  private void filled(WorkerId worker, FromWorker.Filled m) {
    FromWorker told;
    String problem = null;
    try {
      long beganNs = cpuNs();
      writer(worker).shared().complete(m.generation(), m.step());
      long ownNs = cpuNs() - beganNs;
      long blockedNs = m.blockedNs() + (m.onGpu() ? FromWorker.Saved.blockedNs(0, ownNs) : ownNs);
      told = new FromWorker.Saved(m.generation(), m.step(), blockedNs, m.stepNs());
    } catch (RuntimeException e) {
      problem = problem(worker, m.step(), e);
      told = new FromWorker.SaveFailed(m.generation(), m.step(), problem);
    }
    sink.accept(new AgentEvent.Said(worker, told));
    answers.accept(worker, new ToWorker.Kept(m.generation(), m.step(), problem));
    try {
      allocator.completed(worker, writer(worker).shared(), places());
    } catch (RuntimeException e) {
      LOG.info("a buffer is left to the next snapshot: worker={} reason={}", worker, e.toString());
    }
  }

  private static String problem(WorkerId worker, long step, Exception e) {
    LOG.warn("no snapshot: worker={} step={} reason={}", worker, step, e.getMessage());
    return String.valueOf(e.getMessage());
  }

  private static long cpuNs() {
    return ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
  }

  private SnapshotWriter writer(WorkerId worker) {
    return writers.computeIfAbsent(worker, id -> new SnapshotWriter(places(), name(id)));
  }

  private SnapshotPlaces places() {
    var folders = checkpoints.snapshots();
    if (folders.isEmpty()) {
      throw new IllegalStateException(
          "this job makes no snapshots: muster.checkpoint.memory-every=0");
    }
    return new SnapshotPlaces(Path.of(folders.getFirst()), Path.of(folders.getLast()), LOG::info);
  }

  private void recall(WorkerId worker, FromWorker.Recall m) {
    String problem = "";
    try {
      recalls.read(worker, m);
      if (m.prefixes() == null) { // a rank that saves files names the snapshot to keep
        rollBack(worker, m);
      }
    } catch (IOException | RuntimeException e) {
      problem = String.valueOf(e.getMessage());
    }
    answers.accept(worker, new ToWorker.Recalled(m.generation(), m.startStep(), problem));
  }

  private synchronized void rollBack(WorkerId worker, FromWorker.Recall m) {
    if (checkpoints.isNamedByPlace(worker) && !checkpoints.snapshots().isEmpty()) {
      writer(worker); // the worker continues with the snapshots of its predecessor
    }
    writers.values().forEach(w -> w.rollBack(m.restoreGeneration(), m.startStep()));
  }

  private Path file(WorkerId worker) {
    return LocalMessage.stateFile(pages.file(worker));
  }

  /** Without room in shared memory a state is stored on disk, with a link in its place. */
  private static void remove(Path file) throws IOException {
    if (Files.isSymbolicLink(file)) {
      Files.deleteIfExists(Files.readSymbolicLink(file));
    }
    Files.deleteIfExists(file);
  }

  /** Releases an ended worker's snapshots. They stay, and may now be read or removed. */
  void ended(WorkerId worker) {
    execute(() -> {
      allocator.ended(worker);
      gpus.remove(worker);
      var writer = writers.remove(worker);
      if (writer != null) {
        writer.close();
        checkpoints.held().orphaned(Checkpoints.name(worker));
      }
      try {
        remove(file(worker));
      } catch (IOException e) {
        LOG.warn("cannot remove the state file of a worker: worker={}", worker, e);
      }
    });
  }

  /** Waits for the saves that are under way. */
  @Override
  public void close() {
    recalls.supersede(Long.MAX_VALUE);
    preparing.shutdownNow();
    execute(() -> writers.values().forEach(SnapshotWriter::close));
    queue.finish();
  }
}
