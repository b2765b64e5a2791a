package dev.muster.worker.host;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.peer.PeerStore;
import dev.muster.state.restore.CheckpointSource;
import dev.muster.state.restore.StorageRetries;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.PosixStorage;
import dev.muster.state.storage.Storages;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The snapshots of one agent's workers, and their way to storage. Snapshots outlive workers and a
 * killed agent; one that ends in order takes them along. What goes out runs in order, the shards of
 * one step at the same time. What is fetched has a thread of its own: a group that waits for its
 * state does not wait for the storage.
 */
final class Checkpoints implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(Checkpoints.class);

  private static final long PROGRESS_NS = 100_000_000L;
  private static final long RECORD_RETRY_S = 2;

  /** Folder beside the snapshots in which ranks put files for their framework. */
  private static final String SCRATCH = "files";

  private final Path shared;
  private final Path disk;
  private final Path defaultStorage;
  private final RunFolder runFolder;
  private final Path runId;
  private final String run;
  private final SnapshotPlaces places;
  private final Stores stores = new Stores();
  private final GenerationStarts starts = new GenerationStarts(() -> stores.of(storage()));
  private final BatchQueue writer = new BatchQueue("agent-checkpoints");
  private final StorageWarnings warnings = new StorageWarnings();
  private final ExecutorService fetcher = thread("agent-fetches");
  private final ExecutorService pushes = Peers.transfers("agent-copies");
  private final StorageRetries listings = new StorageRetries();
  private final HeldSnapshots held;
  private final Queue<Awaited> awaited = new ConcurrentLinkedQueue<>();
  private final Map<WorkerId, String> commandNames = new ConcurrentHashMap<>();
  private final ScriptFirst script = new ScriptFirst(this);
  private volatile Peers peers = Peers.NONE;
  private volatile AtomicBoolean isFallbackAbandoned = new AtomicBoolean();
  private volatile boolean keeps;
  private volatile long expectedBytes; // of the largest snapshot so far
  private volatile boolean recordsStarts;
  private volatile CompletableFuture<Void> recordsWritten = CompletableFuture.completedFuture(null);
  private volatile boolean committed; // by this agent, since the storage was last found empty
  private volatile String ownerMark; // null: not known
  private volatile JobSpec job; // null before the first launch

  private List<Catalog.Entry> ownerOf; // the checkpoints when the owner was read; null before
  private String owner;

  private record Awaited(long generation, long step) {}

  /**
   * @param memory folder of the run in shared memory
   */
  Checkpoints(NodeId node, Path memory, RunFolder folder) {
    this.shared = memory.resolve(SnapshotPlaces.NODE_PREFIX + node);
    this.disk = folder.root().resolve("snapshots").resolve(node.name());
    this.defaultStorage = folder.checkpoints();
    this.runFolder = folder;
    this.runId = folder.runId();
    this.run = folder.run().name();
    this.places = new SnapshotPlaces(shared, disk, LOG::info);
    this.held = new HeldSnapshots(places);
    stores.sayTo(script::say);
  }

  /**
   * From now on peers can push and fetch; the transport is closed with this.
   *
   * @return HOST:PORT
   */
  String serve(BulkTransport transport, InetSocketAddress address, String run, NodeId node)
      throws IOException {
    peers = Peers.open(transport, address, run, node, places, held);
    return peers.address();
  }

  /** Takes {@code muster.transport} from a master's welcome. */
  void useTransport(ToAgent order, Consumer<ToMaster> report) {
    if (order instanceof ToAgent.Welcome welcome) {
      peers.use(welcome.job().checkpoint().transport(), report);
    }
  }

  /**
   * Snapshots of another run are removed: its folder, or its agent's, had the name that this one's
   * has now. Those of versions that did not say whose they are stay.
   *
   * @param run in which it differs from all other runs, whatever their names
   */
  void belongTo(String run) throws IOException {
    StaleRankFiles.remove(shared.getParent(), run);
    for (Path folder : List.of(shared, disk)) {
      Path owner = folder.resolve(SnapshotPlaces.OWNER);
      if (Files.exists(owner) && !Files.readString(owner).equals(run)) {
        LOG.info("snapshots of another run are removed: {}", places.sweep());
      }
      RunFiles.writeText(owner, run); // atomically: other agents of this host read it
    }
    ownerMark = run;
    if (Files.exists(runId)) {
      stores.belongTo(Files.readString(runId));
    }
  }

  /** After shared memory was emptied: later snapshots are marked as this run's again. */
  void recreateFolder() throws IOException {
    Files.createDirectories(shared);
    if (ownerMark != null) {
      Files.writeString(shared.resolve(SnapshotPlaces.OWNER), ownerMark);
    }
  }

  /** Whether the folder to which this agent committed has lost all checkpoints; true once. */
  boolean deleted() throws IOException {
    boolean deleted =
        committed && stores.of(storage()).get() instanceof PosixStorage folder && folder.emptied();
    if (deleted) {
      committed = false;
    }
    return deleted;
  }

  /** Before anything else: what the job wants. */
  void of(JobSpec spec) {
    job = spec;
  }

  JobSpec job() {
    return job;
  }

  ScriptFirst script() {
    return script;
  }

  Histories histories() {
    return stores.histories();
  }

  /** Returns nothing if no other node can reach this one. */
  Optional<PeerStore> peerStore() {
    return peers.store();
  }

  HeldSnapshots held() {
    return held;
  }

  SnapshotPlaces places() {
    return places;
  }

  boolean isDefaultStorage() {
    return runFolder.isDefaultForCheckpoints(job.checkpoint().folder());
  }

  /**
   * Whether each node may have a folder of its own. Shards in separate folders would never become a
   * checkpoint, and never be deleted. The nodes of a named run find each other in its location.
   */
  boolean mayBeUnshared() {
    return isDefaultStorage() && notes().isEmpty();
  }

  /** For a welcome: where workers keep their snapshots. */
  List<String> snapshots() {
    return job.checkpoint().saves() ? List.of(shared.toString(), disk.toString()) : List.of();
  }

  /** Folder or URI of the storage. */
  String storage() {
    String folder = job.checkpoint().folder();
    return folder.isEmpty() ? defaultStorage.toString() : Storages.absolute(folder);
  }

  /**
   * The run whose checkpoints the storage has. All in a run's own folder are its own, also when the
   * folder has been given another name. Each shard asks, and a large manifest takes seconds to
   * read.
   */
  private synchronized String owner() {
    if (storage().equals(defaultStorage.toString())) {
      try {
        var catalog = new Catalog(stores.of(storage()).get());
        var complete = catalog.list().stream().filter(Catalog.Entry::complete).toList();
        if (!complete.equals(ownerOf)) {
          owner = catalog.manifests(1).readable().stream().map(Manifest::run).findAny().orElse(run);
          ownerOf = complete;
        }
        return owner;
      } catch (IOException unreadable) {
        LOG.debug("cannot read the checkpoints; the next write reports the cause", unreadable);
      }
    }
    return run;
  }

  /** What is complete, by headers alone: some microseconds a file. */
  List<ToMaster.Snapshot> census() {
    SnapshotCensus census;
    try {
      census = SnapshotCensus.of(places);
    } catch (UncheckedIOException e) { // such as a file that is deleted while it is opened
      LOG.warn("snapshots cannot be listed: {}", e.getMessage());
      return List.of();
    }
    census.damaged().forEach(d -> LOG.warn("damaged snapshot, not counted: {}", d.reason()));
    return census.complete().stream()
        .map(found -> found.point())
        .map(p ->
            new ToMaster.Snapshot(
                new Generation(p.generation()), p.step(), p.rank(), p.worldSize()))
        .toList();
  }

  /** Posts a {@link AgentEvent.ShardWritten}. */
  void persist(AgentAction.Persist a, Consumer<AgentEvent> sink) {
    var name = snapshotsOf(a.worker());
    Consumer<String> user =
        line -> sink.accept(new AgentEvent.Said(a.worker(), new FromWorker.Tuned(line)));
    store(
        new Awaited(a.generation(), a.step()),
        name,
        user,
        () -> Shards.write(places, name, stores.of(storage()), owner(), job, a, admission(0)),
        written -> {
          if (a.commits() && written.problem().isEmpty()) {
            committed(a.generation(), a.step());
          }
          sink.accept(written);
        });
  }

  /**
   * The same for a rank of a plain command; whose share comes last, commits the step.
   *
   * @param user gets warnings about the storage
   * @param stopped runs if this share completes the checkpoint of a stop
   * @param told gets the problem, empty when there is none
   */
  void persist(
      String name,
      FromWorker.Persist request,
      Consumer<String> user,
      Runnable stopped,
      Consumer<String> told) {
    var spec = job;
    long generation = request.generation();
    long step = request.step();
    var admission = admission(Objects.requireNonNullElse(request.stateBytes(), 0L));
    script.requested(request);
    Runnable committed =
        Boolean.TRUE.equals(request.last()) ? stopped : () -> committed(generation, step);
    store(
        new Awaited(generation, step),
        name,
        user,
        () ->
            spec.checkpoint().persists()
                ? Shards.persist(
                    places,
                    name,
                    request,
                    stores.of(storage()),
                    owner(),
                    spec,
                    admission,
                    committed)
                : "checkpoints on storage are off: muster.checkpoint.persist=0",
        told);
  }

  /** Posts a {@link AgentEvent.CheckpointCommitted} if this node completes the checkpoint. */
  void storeFallback(AgentAction.StoreFallback a, Consumer<AgentEvent> sink) {
    // The master checks the storage of stand-ins only after their group has begun.
    if (a.spansNodes() && job.worker().hasStandIns() && mayBeUnshared()) {
      return;
    }
    isFallbackAbandoned = new AtomicBoolean();
    var admission = admission(0).until(isFallbackAbandoned::get);
    var request = new FromWorker.Persist(a.generation(), a.step(), true, true, null);
    Runnable done =
        () -> sink.accept(new AgentEvent.CheckpointCommitted(a.generation(), a.step(), ""));
    for (var worker : a.workers()) {
      var name = snapshotsOf(worker);
      Supplier<String> write =
          () ->
              Shards.persist(
                  places, name, request, stores.of(storage()), owner(), job, admission, done);
      var step = new Awaited(a.generation(), a.step());
      writer.inBatch(step, name, sending(step, write, _ -> script.written()));
    }
  }

  void abandonFallback() {
    isFallbackAbandoned.set(true);
  }

  /** Writes the shard of one snapshot, at the same time as the other shards of its step. */
  private <T> void store(
      Awaited step, String snapshot, Consumer<String> user, Supplier<T> work, Consumer<T> sink) {
    Supplier<T> measured =
        () -> {
          warnings.writes(step.generation, step.step, user);
          return work.get();
        };
    writer.inBatch(step, snapshot, sending(step, measured, sink.andThen(_ -> script.written())));
  }

  private void committed(long generation, long step) {
    warnings.committed(generation, step, job, stores.of(storage()));
  }

  /** A snapshot of this size is being taken, and may have to go to storage in a hurry. */
  void expect(long bytes) {
    if (bytes > expectedBytes) {
      expectedBytes = bytes;
      execute(
          fetcher,
          () -> {
            try {
              opened().transfers().expect(bytes);
            } catch (IOException e) {
              LOG.debug("cannot open the storage; the next write reports the cause", e);
            }
          });
    }
  }

  private Shards.Admission admission(long stateBytes) {
    return (at, bytes) -> {
      var history = histories().of(at.generation(), at.step());
      script.before(new SaveRoom.Shard(at.step(), history, bytes, at.worldSize(), stateBytes));
    };
  }

  /** Posts a {@link AgentEvent.StatesListed}, after the fetches so far. */
  void states(AgentAction.ListStates a, Consumer<AgentEvent> sink) {
    // The first start of a run without a name has saved nothing, so it needs no storage.
    boolean mayHaveSaved = a.generation() > 1 || notes().isPresent();
    execute(
        fetcher,
        () -> {
          var stored = storedAfterRetries();
          var damaged = List.<Long>of();
          if (!stored.problem().isEmpty()) {
            LOG.warn("not all checkpoints can be read: {}", stored.problem());
            damaged = Shards.damaged(stores.of(storage()));
          }
          boolean isAway = damaged.isEmpty() && stored.stored().isEmpty() && mayHaveSaved;
          var held =
              new ToMaster.Holdings(
                  census(), stored.stored(), damaged, isAway ? stored.problem() : "");
          sink.accept(new AgentEvent.StatesListed(a.ticket(), held));
        });
  }

  private AgentEvent.CheckpointsListed storedAfterRetries() {
    try {
      return listings.read(() -> {
        var stored = stored();
        if (!stored.problem().isEmpty()) {
          throw new IOException(stored.problem());
        }
        return stored;
      });
    } catch (IOException persists) {
      return stored();
    }
  }

  /** Posts a {@link AgentEvent.ShardWritten}. */
  void push(AgentAction.Push a, Consumer<AgentEvent> sink) {
    var name = snapshotsOf(a.worker());
    execute(
        pushes, sending(new Awaited(a.generation(), a.step()), () -> peers.push(name, a), sink));
  }

  /** The step is awaited from now until the returned work has run. */
  private <T> Runnable sending(Awaited step, Supplier<T> work, Consumer<T> sink) {
    awaited.add(step);
    return () -> {
      T outcome;
      try {
        outcome = work.get();
      } finally {
        awaited.remove(step);
      }
      sink.accept(outcome);
    };
  }

  /** Whether some snapshot of that step is still to go to storage or to a peer; any thread. */
  boolean awaits(SnapshotPoint point) {
    return awaited.contains(new Awaited(point.generation(), point.step()));
  }

  /** Posts a {@link AgentEvent.SnapshotsFetched}, and at times that some of it has come. */
  void fetch(ToAgent.Fetch order, Consumer<AgentEvent> sink) {
    var arriving = new AgentEvent.SnapshotsArriving(order.generation().number());
    var progress = new Seldom(PROGRESS_NS, () -> sink.accept(arriving));
    execute(fetcher, () -> sink.accept(peers.fetch(order, progress)));
  }

  /** What is called for each block is done once in a while. Any thread. */
  private static final class Seldom implements Runnable {
    private final long everyNs;
    private final Runnable work;
    private long sinceNs = System.nanoTime();

    private Seldom(long everyNs, Runnable work) {
      this.everyNs = everyNs;
      this.work = work;
    }

    @Override
    public synchronized void run() {
      long nowNs = System.nanoTime();
      if (nowNs - sinceNs >= everyNs) {
        sinceNs = nowNs;
        work.run();
      }
    }
  }

  /** See {@link Peers#addUp}. */
  long addUp(ToAgent.Peer peer) throws IOException {
    return peers.addUp(peer);
  }

  void sweepCopies(long beforeGeneration) {
    execute(pushes, () -> peers.sweep(beforeGeneration));
  }

  /** Posts a {@link AgentEvent.Salvaged}. */
  void salvage(AgentAction.Salvage a, Consumer<AgentEvent> sink) {
    of(a.job());
    // The last state of a stop or a failure may use the script's reserve.
    Shards.Admission room = script.hasFinished() ? admission(0) : (_, _) -> {};
    execute(() ->
        sink.accept(
            Shards.salvage(places, stores.of(storage()), owner(), a.job(), a.order(), room)));
  }

  /** Posts a {@link AgentEvent.CheckpointCommitted}. */
  void commit(AgentAction.CommitCheckpoint a, Consumer<AgentEvent> sink) {
    of(a.job());
    execute(() -> {
      var outcome = Shards.commit(stores.of(storage()), owner(), a);
      committed |= outcome.problem().isEmpty();
      if (outcome.problem().isEmpty()) {
        committed(a.generation(), a.step());
      }
      sink.accept(outcome);
      script.written();
    });
  }

  /** Posts a {@link AgentEvent.CheckpointsListed}. */
  void list(JobSpec spec, Consumer<AgentEvent> sink) {
    of(spec);
    execute(() -> sink.accept(recordsStarts ? starts.addTo(stored()) : stored()));
  }

  /** Records where a group begins, if this is the first of its nodes. */
  void noteStart(NodeId node, ToAgent order) {
    if (order instanceof ToAgent.Welcome welcome) {
      of(welcome.job());
      recordsStarts = true;
    } else if (order instanceof ToAgent.Form form
        && form.meeting() == null // such ranks learn only later from which step they continue
        && form.group().nodes().getFirst().equals(node)
        && job.checkpoint().persists()) {
      recordUntilWritten(() -> starts.record(form));
    } else if (order instanceof ToAgent.DiscardStates discard && job.checkpoint().persists()) {
      recordUntilWritten(() -> starts.record(discard));
    } else if (order instanceof ToAgent.RecordDoubts doubts && job.checkpoint().persists()) {
      recordUntilWritten(() -> starts.record(doubts));
    }
  }

  private void recordUntilWritten(Runnable record) {
    var written = new CompletableFuture<Void>();
    recordsWritten = written;
    execute(() -> {
      record.run();
      retryRecords(written);
    });
  }

  /** The retries for a later record include all earlier records. */
  private void retryRecords(CompletableFuture<Void> written) {
    if (starts.isWritten() || written != recordsWritten) {
      written.complete(null);
    } else if (!written.isDone()) {
      Runnable retry =
          () -> {
            starts.flush();
            retryRecords(written);
          };
      CompletableFuture.delayedExecutor(RECORD_RETRY_S, TimeUnit.SECONDS)
          .execute(() -> execute(retry));
    }
  }

  /** Returns nothing unless the run is named. */
  Optional<StoredNotes> notes() {
    return stores.notes(storage());
  }

  /** Shards are signed with this secret from now on, and scripts get only signed ones. */
  void signWith(Secret ofRun) {
    stores.signWith(ofRun);
  }

  /** See {@link Stores.Opened#signed}. */
  CheckpointSource signed(long step, long generation) throws IOException {
    return stores.of(storage()).signed(step, generation, runFolder);
  }

  CheckpointStorage opened() throws IOException {
    return stores.of(storage()).get();
  }

  /** The same; throws if another run has begun there. */
  CheckpointStorage openedToWrite() throws IOException {
    stores.of(storage()).requireOwn();
    return opened();
  }

  /** What this run has on the storage. Blocks for as long as that takes. */
  AgentEvent.CheckpointsListed stored() {
    return Shards.list(stores.of(storage()), owner());
  }

  void sweep(List<WorkerId> keep) {
    Set<String> names = keep.stream().map(this::snapshotsOf).collect(Collectors.toSet());
    execute(() ->
        places.names().stream()
            .filter(name -> !names.contains(name) && !Peers.isCopy(name) && !held.needs(name))
            .forEach(places::remove));
  }

  private static ExecutorService thread(String name) {
    return Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name(name).factory());
  }

  private void execute(Runnable work) {
    writer.alone(work);
  }

  private static void execute(ExecutorService thread, Runnable work) {
    try {
      thread.execute(() -> {
        try {
          work.run();
        } catch (UncheckedIOException e) {
          LOG.warn("snapshots: {}", e.getMessage());
        }
      });
    } catch (RejectedExecutionException closing) {
      LOG.debug("closing, no more checkpoints");
    }
  }

  /**
   * Names the snapshots of an unmanaged command's rank by its place on this node, so that the next
   * process there continues with them. The name outlives the rank, as commands for it may.
   */
  void nameByPlace(WorkerId worker, int localRank) {
    commandNames.put(worker, worker.node() + "-local-" + localRank);
  }

  boolean isNamedByPlace(WorkerId worker) {
    return commandNames.containsKey(worker);
  }

  /** Returns the name of a worker's snapshots. */
  String snapshotsOf(WorkerId worker) {
    return commandNames.getOrDefault(worker, name(worker));
  }

  static String name(WorkerId worker) {
    return worker.node() + "-" + worker.number();
  }

  static void deleteTree(Path folder) {
    try (var tree = Files.walk(folder)) {
      tree.sorted(Comparator.reverseOrder()).forEach(path -> path.toFile().delete());
    } catch (IOException | UncheckedIOException e) {
      LOG.debug("no files are removed: {}", e.toString());
    }
  }

  /** Whether snapshots stay when this is closed. */
  void keep(boolean forAResumedRun) {
    keeps = forAResumedRun;
  }

  /** Takes the snapshots along, unless a resumed run may need them. */
  @Override
  public void close() {
    peers.close();
    script.close();
    // A doubt may have arrived just before the end.
    recordsWritten.completeOnTimeout(null, RECORD_RETRY_S + 1, TimeUnit.SECONDS).join();
    writer.abandon();
    fetcher.shutdownNow();
    pushes.shutdownNow();
    List.of(shared, disk).forEach(folder -> deleteTree(folder.resolve(SCRATCH)));
    if (keeps) {
      return;
    }
    try {
      places.sweep();
      for (Path folder : List.of(shared, disk)) {
        Files.deleteIfExists(folder.resolve(SnapshotPlaces.OWNER));
        Files.deleteIfExists(folder);
      }
      Files.deleteIfExists(disk.getParent());
    } catch (DirectoryNotEmptyException inUse) {
      LOG.debug("others keep snapshots here: {}", inUse.getMessage());
    } catch (IOException | UncheckedIOException e) {
      LOG.warn("cannot remove snapshots: {}", e.getMessage());
    }
  }
}
