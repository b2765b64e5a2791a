package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.SpecFixtures;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.restore.Wanted;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotReader;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.Box.Side;
import dev.muster.state.storage.ElementType;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * The test simulates workers that have no writer of snapshots. Their state is a tensor of seven
 * numbers, of which each worker has a part.
 */
@Timeout(60)
class StateDeskTest {
  private static final NodeId NODE = new NodeId("n0");
  private static final WorkerId ONE = new WorkerId(NODE, 0);
  private static final WorkerId OTHER = new WorkerId(NODE, 1);
  private static final List<Long> SHAPE = List.of(7L);

  @TempDir Path folder;
  private final BlockingQueue<ToWorker> answers = new LinkedBlockingQueue<>();
  private final BlockingQueue<AgentEvent> events = new LinkedBlockingQueue<>();
  private volatile long availableBytes = 1L << 40;
  private final List<ReceivingRank> ranks = new ArrayList<>();
  private List<Long> keeps;
  private Long keepFreeBytes;
  private RunFolder run;
  private Pages pages;
  private Checkpoints checkpoints;
  private StateDesk desk;

  @BeforeEach
  void open() throws IOException {
    var shared = Files.createDirectory(folder.resolve("shm"));
    pages = new Pages(shared);
    run = RunFolder.create(folder.resolve("run"));
    checkpoints = new Checkpoints(NODE, shared, run);
    checkpoints.of(job(new JobSpec.Checkpoint(1, 1, 0, 1, 5, 0, "", BulkCarrier.AUTO)));
    var memory = new NodeMemory(() -> availableBytes, List::of, List::of, events::add);
    desk =
        new StateDesk(
            pages, checkpoints, memory, (worker, answer) -> answers.add(answer), events::add);
  }

  @AfterEach
  void close() throws IOException {
    desk.close();
    for (var rank : ranks) {
      rank.close();
    }
    checkpoints.close();
  }

  private static JobSpec job(JobSpec.Checkpoint checkpoint) {
    var worker = SpecFixtures.cpuWorker(false, List.of("x"), Map.of(), Map.of(), 1 << 20);
    var hang = new JobSpec.Hang(3, 1);
    return SpecFixtures.unsavedJob(
            "job", 9, 100, 2, 2, 0, true, 3, 10, 0, 0, 1, 1, hang, List.of(), worker)
        .with(checkpoint);
  }

  private <A extends ToWorker> A answer(Class<A> type) throws InterruptedException {
    return type.cast(answers.poll(30, TimeUnit.SECONDS));
  }

  private Path file(WorkerId worker) {
    return LocalMessage.stateFile(pages.file(worker));
  }

  private static Wanted part(int from, int to) {
    return new Wanted("w", ElementType.I64, SHAPE, new Box(List.of(new Side(from, to))));
  }

  /** Element i of step s is 100 s + i. */
  private ToWorker.Kept keep(WorkerId worker, long step, int shard, int shards) throws Exception {
    int from = 7 * shard / shards;
    int to = 7 * (shard + 1) / shards;
    return keep(worker, step, shard, shards, part(from, to));
  }

  private ToWorker.Kept keep(WorkerId worker, long step, int shard, int shards, Wanted tensor)
      throws Exception {
    try (var arena = Arena.ofShared()) {
      StateFiles.create(file(worker), tensor, arena);
    }
    desk.takes(
        worker,
        new FromWorker.Reserve(1, step, shard, shards, 1, false, false, false, null, null, null));
    return write(worker, step, answer(ToWorker.Reserved.class), tensor.box().side(0));
  }

  private ToWorker.Kept write(WorkerId worker, long step, ToWorker.Reserved reserved, Side elements)
      throws Exception {
    var data = ByteBuffer.allocate(7 * Long.BYTES).order(ByteOrder.nativeOrder());
    LongStream.range(elements.from(), elements.to()).forEach(i -> data.putLong(100 * step + i));
    try (var file = FileChannel.open(Path.of(reserved.file()), StandardOpenOption.WRITE)) {
      file.write(data.flip(), reserved.offset() + reserved.dataOffset());
    }
    desk.takes(worker, new FromWorker.Filled(1, step, 0, 1, false));
    return answer(ToWorker.Kept.class);
  }

  private ToWorker.Reserved reserve(long step, boolean last) throws Exception {
    try (var arena = Arena.ofShared()) {
      StateFiles.create(file(ONE), part(0, 7), arena);
    }
    desk.takes(
        ONE,
        new FromWorker.Reserve(1, step, 0, 1, 1, true, false, last, keeps, keepFreeBytes, null));
    return answer(ToWorker.Reserved.class);
  }

  /** As {@link #keep}, for a state that has replicas. */
  private ToWorker.Reserved fill(long step, boolean last) throws Exception {
    var reserved = reserve(step, last);
    assertThat(write(ONE, step, reserved, new Side(0, 7)).problem()).isNull();
    return reserved;
  }

  private SnapshotReader reader() {
    var folders = checkpoints.snapshots().stream().map(Path::of).toList();
    var places = new SnapshotPlaces(folders.getFirst(), folders.getLast(), _ -> {});
    return SnapshotReader.open(places, Checkpoints.name(ONE)).orElseThrow();
  }

  private void persist(WorkerId worker, long step) throws InterruptedException {
    desk.takes(worker, new FromWorker.Persist(1, step, null, null, null));
    assertThat(answer(ToWorker.Persisted.class)).isEqualTo(new ToWorker.Persisted(1, step, ""));
  }

  private List<String> states() throws InterruptedException {
    desk.takes(ONE, new FromWorker.FindState(2, true, ""));
    desk.takes(ONE, new FromWorker.Note("", null)); // is answered after all earlier requests
    answer(ToWorker.Noted.class);
    var listed = new LinkedBlockingQueue<AgentEvent>();
    checkpoints.states(new AgentAction.ListStates(1, 2), listed::add);
    var held = ((AgentEvent.StatesListed) listed.take()).holdings();
    return Stream.concat(
            held.snapshots().stream().map(s -> s.generation() + " " + s.step() + " memory"),
            held.stored().stream().map(s -> s.generation() + " " + s.step() + " storage"))
        .distinct()
        .toList();
  }

  /** Elements {@code [from, to)} as a worker of the next group reads them. */
  private List<Long> recall(WorkerId worker, String place, long step, int from, int to)
      throws Exception {
    try (var arena = Arena.ofShared()) {
      StateFiles.create(file(worker), part(from, to), arena);
    }
    var rank = rank().serving();
    desk.takes(
        worker,
        new FromWorker.Recall(
            2, step, place, 1, rank.socket.toString(), List.of("none such"), null));
    assertThat(answer(ToWorker.Recalled.class).problem()).isEmpty();
    return rank.numbers();
  }

  private ReceivingRank rank() throws IOException {
    ranks.add(new ReceivingRank(folder));
    return ranks.getLast();
  }

  private String ring() throws IOException {
    return rank().serving().socket.toString();
  }

  private ToWorker.Noted note(String name, String text) throws InterruptedException {
    desk.takes(ONE, new FromWorker.Note(name, text));
    return answer(ToWorker.Noted.class);
  }

  private void nameRun(String id) throws IOException {
    Files.writeString(folder.resolve("run").resolve("run-id"), id);
    checkpoints.belongTo(id);
  }

  @Test
  void givenANamedRun_whenARankWritesANote_thenOnlyThatRunReadsIt() throws Exception {
    assertThat(note("ended", "yes").problem()).contains("only a named run");
    nameRun("first");
    assertThat(note("ended", null)).isEqualTo(new ToWorker.Noted(null, null));
    assertThat(note("ended", "yes").problem()).isNull();
    assertThat(note("ended", null).text()).isEqualTo("yes");
    assertThat(note("two words", "yes").problem()).contains("a note's name");
    nameRun("second");
    assertThat(note("ended", null)).isEqualTo(new ToWorker.Noted(null, null));
  }

  @Test
  void givenOneRankCannotStoreItsShard_whenTheOtherCan_thenTheFailureIsTheLastReport()
      throws Exception {
    desk.takes(ONE, new FromWorker.Persist(1, 5, null, null, null));
    assertThat(answer(ToWorker.Persisted.class).problem()).contains(Shards.GONE);
    keep(OTHER, 5, 1, 2);
    persist(OTHER, 5);
    assertThat(lastReport().problem()).contains(Shards.GONE);

    keep(ONE, 5, 0, 2);
    persist(ONE, 5);
    assertThat(lastReport()).isEqualTo(new AgentEvent.CheckpointCommitted(1, 5, ""));
  }

  private AgentEvent.CheckpointCommitted lastReport() {
    return events.stream()
        .filter(AgentEvent.CheckpointCommitted.class::isInstance)
        .map(AgentEvent.CheckpointCommitted.class::cast)
        .toList()
        .getLast();
  }

  @Test
  void givenTwoBuffers_whenTheRankDiesWhileWriting_thenTheSnapshotBeforeIsWhole() throws Exception {
    fill(5, false);
    persist(ONE, 5);
    fill(6, false);
    reserve(7, false);
    desk.ended(ONE);
    assertThat(states()).containsExactly("1 6 memory", "1 5 storage");
    assertThat(recall(OTHER, "memory", 6, 5, 7)).containsExactly(605L, 606L);
    assertThat(recall(OTHER, "storage", 5, 0, 1)).containsExactly(500L);
  }

  @Test
  void givenOneOfTwoBuffersIsRead_whenSaving_thenNoThirdIsTaken() throws Exception {
    fill(5, false);
    try (var reader = reader();
        var _ = reader.of(1, 5).orElseThrow()) {
      assertThat(fill(6, false)).isEqualTo(fill(7, false));
    }
    assertThat(states()).containsExactly("1 5 memory", "1 7 memory");
  }

  @Test
  void givenReplicas_whenTheOnlyBufferIsRead_thenOnlyTheLastSnapshotTakesAnother()
      throws Exception {
    int auto = JobSpec.Checkpoint.AUTO;
    checkpoints.of(job(new JobSpec.Checkpoint(auto, 1, 0, auto, 5, 0, "", BulkCarrier.AUTO)));
    fill(4, false);
    fill(5, false);
    assertThat(states()).containsExactly("1 5 memory");
    try (var reader = reader();
        var _ = reader.of(1, 5).orElseThrow()) {
      assertThat(reserve(6, false)).isEqualTo(new ToWorker.Reserved(null, 0, 0, 0, null));
      fill(7, true);
    }
    assertThat(states()).containsExactly("1 5 memory", "1 7 memory");
  }

  @Test
  void givenNoMemory_whenSaving_thenTheSpareIsGivenUpAndSnapshotsGoToDisk() throws Exception {
    availableBytes = 0;
    assertThat(fill(5, false).file()).startsWith(checkpoints.snapshots().getLast());
    assertThat(events.take()).isInstanceOf(AgentEvent.MemoryShort.class);
    assertThat(events.take().toString()).contains("snapshots go to disk");
    assertThat(recall(OTHER, "memory", 5, 1, 2)).containsExactly(501L);
  }

  @Test
  void givenARecoveryNeedsTheFreeMemory_whenSaving_thenSnapshotsGoToDisk() throws Exception {
    keepFreeBytes = availableBytes;
    assertThat(fill(5, false).file()).startsWith(checkpoints.snapshots().getLast());
  }

  private String failWith(String error) throws InterruptedException {
    var lines = new LinkedBlockingQueue<String>();
    checkpoints.script().sayTo(lines::add);
    checkpoints.script().observe(new AgentEvent.Said(ONE, new FromWorker.Failed(0, -1, error)));
    return lines.take();
  }

  private List<String> snapshotsIn(String place) {
    return List.of(Path.of(place).toFile().list((_, name) -> name.contains(".snap")));
  }

  @Test
  void givenLoaderWorkersDied_whenRanksRestart_thenSnapshotsHaveLeftSharedMemory()
      throws Exception {
    checkpoints.nameByPlace(ONE, 0);
    fill(5, false);
    fill(6, false);
    desk.ended(ONE);
    assertThat(
            failWith(
                "Bus error. It is possible that dataloader's workers are out of shared memory"))
        .contains("snapshots take 0 MB (" + checkpoints.snapshots().getFirst());

    checkpoints.nameByPlace(ONE, 0);
    assertThat(states()).containsExactly("1 5 memory", "1 6 memory");
    assertThat(snapshotsIn(checkpoints.snapshots().getFirst())).isEmpty();
    assertThat(recall(ONE, "memory", 6, 5, 7)).containsExactly(605L, 606L);
    assertThat(fill(7, false).file()).startsWith(checkpoints.snapshots().getLast());
    assertThat(states()).containsExactlyInAnyOrder("1 6 memory", "1 7 memory");
  }

  @Test
  void givenSharedMemoryGetsShort_whenLivingRanksSave_thenTheirSnapshotsLeaveIt() throws Exception {
    fill(5, false);
    keep(OTHER, 5, 0, 1);
    checkpoints.script().loaders().exhaust();
    fill(6, false);
    keep(OTHER, 7, 0, 1);
    assertThat(snapshotsIn(checkpoints.snapshots().getFirst())).isEmpty();
    assertThat(states()).containsExactlyInAnyOrder("1 6 memory", "1 7 memory");
    assertThat(recall(OTHER, "memory", 6, 0, 1)).containsExactly(600L);
  }

  @Test
  void givenTheScriptExceededItsQuota_whenItTrainsAgain_thenOnlyTheCheckpointOfAStopIsWritten()
      throws Exception {
    keep(ONE, 5, 0, 1);
    desk.takes(ONE, new FromWorker.Persist(1, 5, true, false, 56L));
    assertThat(answer(ToWorker.Persisted.class).problem()).isEmpty();
    assertThat(failWith("OSError: [Errno 122] Disk quota exceeded"))
        .contains("Muster's checkpoints take 0 MB in " + checkpoints.storage());
    assertThat(states()).as("a restart may need it").contains("1 5 storage");

    var lines = new LinkedBlockingQueue<String>();
    checkpoints.script().sayTo(lines::add);
    var begins = new FromWorker.SavesFiles(2, 5, null, "", true);
    checkpoints.script().observe(new AgentEvent.Said(ONE, begins));
    keep(ONE, 6, 0, 1);
    desk.takes(ONE, new FromWorker.Persist(1, 6, true, false, 56L));
    assertThat(answer(ToWorker.Persisted.class).problem()).contains("the script's own saves");
    assertThat(states()).as("the newest never makes room").contains("1 5 storage");
    desk.takes(ONE, new FromWorker.Persist(1, 6, true, true, 56L));
    assertThat(answer(ToWorker.Persisted.class).problem()).isEmpty();
    assertThat(lines.take()).contains("keeps fewer checkpoints");
    assertThat(states()).containsExactly("1 5 memory", "1 6 memory", "1 6 storage");
  }

  @Test
  void givenNoReservation_whenFilled_thenNoSnapshotAppears() throws Exception {
    fill(5, false);
    desk.takes(ONE, new FromWorker.Filled(1, 6, 0, 1, false));
    assertThat(answer(ToWorker.Kept.class).problem()).contains("no snapshot buffer is reserved");
    assertThat(events)
        .anyMatch(event -> event instanceof AgentEvent.Said(var _, FromWorker.SaveFailed _));
    assertThat(states()).containsExactly("1 5 memory");
  }

  @Test
  void givenPartsOfTwoRanks_whenRecalledByRanksWithOtherParts_thenEachGetsItsOwn()
      throws Exception {
    checkpoints.nameByPlace(ONE, 0);
    checkpoints.nameByPlace(OTHER, 1);
    assertThat(keep(ONE, 5, 0, 2).problem()).isNull();
    persist(ONE, 5);
    assertThat(states()).as("one of two has written").containsExactly("1 5 memory");
    assertThat(keep(OTHER, 5, 1, 2).problem()).isNull();
    persist(OTHER, 5);
    assertThat(states()).containsExactlyInAnyOrder("1 5 memory", "1 5 storage");
    assertThat(recall(ONE, "memory", 5, 2, 6)).containsExactly(502L, 503L, 504L, 505L);
    assertThat(recall(OTHER, "storage", 5, 3, 4)).containsExactly(503L);
  }

  /** Both ranks write step 5 to a storage that takes no shard alone. */
  private void persistTogether() throws Exception {
    var place = "gated://" + folder.resolve("bucket");
    checkpoints.of(job(new JobSpec.Checkpoint(1, 1, 0, 1, 5, 0, place, BulkCarrier.AUTO)));
    keep(ONE, 5, 0, 2);
    keep(OTHER, 5, 1, 2);
    GatedModule.gate = new CountDownLatch(2);
    desk.takes(ONE, new FromWorker.Persist(1, 5, null, null, null));
    desk.takes(OTHER, new FromWorker.Persist(1, 5, null, null, null));
    assertThat(answer(ToWorker.Persisted.class).problem()).isEmpty();
    assertThat(answer(ToWorker.Persisted.class).problem()).isEmpty();
  }

  private List<Long> storedAfterEarlierWrites() throws InterruptedException {
    var listed = new LinkedBlockingQueue<AgentEvent>();
    checkpoints.list(checkpoints.job(), listed::add);
    var stored = ((AgentEvent.CheckpointsListed) listed.take()).stored();
    return stored.stream().map(each -> each.step()).toList();
  }

  private void storeFallback(WorkerId worker) {
    checkpoints.storeFallback(
        new AgentAction.StoreFallback(List.of(worker), 1, 5, true), events::add);
  }

  private void keepShardsForBucket() throws Exception {
    var place = "gated://" + folder.resolve("bucket");
    checkpoints.of(job(new JobSpec.Checkpoint(1, 1, 0, 1, 5, 0, place, BulkCarrier.AUTO)));
    GatedModule.gate = new CountDownLatch(0);
    keep(ONE, 5, 0, 2);
    keep(OTHER, 5, 1, 2);
  }

  @Test
  void givenFallbackOfTwoNodes_whenTheLastShardIsWritten_thenTheStepIsCommitted() throws Exception {
    keepShardsForBucket();
    storeFallback(ONE);
    assertThat(storedAfterEarlierWrites()).isEmpty();
    storeFallback(OTHER);
    assertThat(storedAfterEarlierWrites()).containsExactly(5L);
    assertThat(events).containsOnlyOnce(new AgentEvent.CheckpointCommitted(1, 5, ""));
  }

  @Test
  void givenFallbackUnderWay_whenAbandoned_thenItsShardIsNotFinished() throws Exception {
    keepShardsForBucket();
    storeFallback(ONE);
    storedAfterEarlierWrites();
    GatedModule.gate = new CountDownLatch(2);
    storeFallback(OTHER);
    while (GatedModule.gate.getCount() > 1) {
      Thread.onSpinWait();
    }
    checkpoints.abandonFallback();
    GatedModule.gate.countDown();
    assertThat(storedAfterEarlierWrites()).isEmpty();
    assertThat(events).noneMatch(AgentEvent.CheckpointCommitted.class::isInstance);

    storeFallback(OTHER);
    assertThat(storedAfterEarlierWrites()).containsExactly(5L);
  }

  @Test
  void givenNodesThatMayShareNoFolder_whenStandInsHalt_thenNoShardIsLeftThere() throws Exception {
    keep(ONE, 5, 0, 2);
    storeFallback(ONE);
    storedAfterEarlierWrites();
    assertThat(checkpoints.opened().steps()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenFailedRunOfTwoNodes_whenItsFolderIsTheDefault_thenOnlyNamedRunsWriteTheirShards(
      boolean isNamed) throws Exception {
    if (isNamed) {
      Files.writeString(run.runId(), "id");
    }
    checkpoints.belongTo("run");
    var savesFiles = new FromWorker.SavesFiles(1, 0, List.of(), "", true);
    checkpoints.script().observe(new AgentEvent.Said(ONE, savesFiles));
    keep(ONE, 5, 0, 2);
    var last = new LastSnapshot(checkpoints, new LocationTrace(run), run, NODE);
    assertThat(last.secure(true)).as("the snapshot stays until the step is committed").isTrue();
    assertThat(checkpoints.opened().steps()).hasSize(isNamed ? 1 : 0);
  }

  @Test
  void givenLastSave_whenItBegins_thenTheCoreIsTold() {
    var request = new FromWorker.Persist(1, 5, true, true, null);
    desk.takes(ONE, request);
    assertThat(events).contains(new AgentEvent.Said(ONE, request));
  }

  @Test
  void givenTwoRanks_whenTheySaveAndResume_thenNeitherWaitsForTheOther() throws Exception {
    persistTogether();
    GatedModule.gate = new CountDownLatch(2);
    try (var arena = Arena.ofShared()) {
      StateFiles.create(file(ONE), part(0, 3), arena);
      StateFiles.create(file(OTHER), part(3, 7), arena);
      desk.takes(ONE, new FromWorker.Recall(2, 5, "storage", 1, ring(), List.of(), null));
      desk.takes(OTHER, new FromWorker.Recall(2, 5, "storage", 1, ring(), List.of(), null));
      assertThat(answer(ToWorker.Recalled.class).problem()).isEmpty();
      assertThat(answer(ToWorker.Recalled.class).problem()).isEmpty();
      assertThat(ranks.getLast().numbers()).containsExactly(503L, 504L, 505L, 506L);
    }
  }

  @Test
  void givenARecallOfAGroupThatHasEnded_whenTheNextAsks_thenItIsGivenUp() throws Exception {
    persistTogether();
    GatedModule.gate = new CountDownLatch(2);
    desk.takes(ONE, new FromWorker.Recall(2, 5, "storage", 1, ring(), null, null));
    desk.takes(ONE, new FromWorker.Recall(3, 5, "storage", 1, ring(), null, null));
    GatedModule.gate.countDown();
    assertThat(answer(ToWorker.Recalled.class).problem())
        .containsAnyOf("the group has ended", "no longer waits");
    assertThat(answer(ToWorker.Recalled.class)).isEqualTo(new ToWorker.Recalled(3, 5, ""));
  }

  @Test
  void givenARankThatFreezesWhileItIsRestored_whenTheNextGroupAsks_thenThatGroupGetsItsState()
      throws Exception {
    keep(ONE, 5, 0, 1);
    var frozen = rank();
    desk.takes(ONE, new FromWorker.Recall(2, 5, "memory", 1, frozen.socket.toString(), null, null));
    try (var _ = frozen.accept()) {
      desk.takes(OTHER, new FromWorker.Recall(3, 5, "memory", 1, ring(), null, null));
      assertThat(answer(ToWorker.Recalled.class).problem())
          .isNotEmpty()
          .doesNotContain("[damaged]");
      assertThat(answer(ToWorker.Recalled.class)).isEqualTo(new ToWorker.Recalled(3, 5, ""));
    }
    assertThat(ranks.getLast().numbers()).hasSize(7).startsWith(500L);
  }

  /** The job of this test leaves its ranks 1 ns to stop. */
  @Test
  void givenASlowBucketWithSoftDelete_whenAStepIsCommitted_thenTheUserIsWarnedOfBoth()
      throws Exception {
    persistTogether();
    var lines = new ArrayList<String>();
    while (lines.size() < 2) {
      if (events.take() instanceof AgentEvent.Said(var _, FromWorker.Tuned line)) {
        lines.add(line.text());
      }
    }
    assertThat(lines.getFirst()).contains("step 5 took", "muster.job.stop-within");
    assertThat(lines.getLast()).contains("soft delete");
  }

  @Test
  void givenARankThatDied_whenTheNextProcessInItsPlaceSaves_thenTheStateBeforeStaysReadable()
      throws Exception {
    checkpoints.nameByPlace(ONE, 0);
    keep(ONE, 5, 0, 1);
    keep(ONE, 6, 0, 1);
    desk.ended(ONE);
    checkpoints.nameByPlace(OTHER, 0);
    assertThat(recall(OTHER, "memory", 5, 0, 2)).as("others have no 6").containsExactly(500L, 501L);
    keep(OTHER, 7, 0, 1);
    assertThat(states()).containsExactly("1 5 memory", "1 7 memory");
  }

  @Test
  void givenAFileThatIsNoState_whenABufferIsAskedFor_thenTheWorkerHearsWhy() throws Exception {
    Files.writeString(file(ONE), "not a state");
    desk.takes(ONE, new FromWorker.Reserve(1, 5, 0, 1, 1, false, false, false, null, null, null));
    assertThat(answer(ToWorker.Reserved.class).problem()).contains("safetensors");
  }

  @Test
  void givenAStateThatNobodyHas_whenRecalled_thenTheAnswerSaysSo() throws Exception {
    keep(ONE, 4, 0, 1);
    persist(ONE, 4);
    desk.takes(ONE, new FromWorker.Recall(2, 5, "memory", 1, ring(), null, null));
    var ofMemory = answer(ToWorker.Recalled.class);
    assertThat(ofMemory).isEqualTo(new ToWorker.Recalled(2, 5, ofMemory.problem()));
    assertThat(ofMemory.problem()).contains("memory of this host", "step=5", "generation=1");
    desk.takes(ONE, new FromWorker.Recall(2, 5, "storage", 1, ring(), null, null));
    assertThat(answer(ToWorker.Recalled.class).problem()).contains("step=5");
    assertThat(recall(OTHER, "memory", 4, 0, 2)).as("the other state").containsExactly(400L, 401L);
  }

  @Test
  void givenSnapshotThatAllRanksHave_whenOthersFollow_thenItIsNotOverwritten() throws Exception {
    keeps = List.of(1L, 5L);
    fill(5, false);
    fill(6, false);
    fill(7, false);
    assertThat(states()).containsExactly("1 5 memory", "1 7 memory");
    try (var reader = reader();
        var _ = reader.of(1, 7).orElseThrow()) {
      availableBytes = 0;
      assertThat(reserve(8, false).file()).isNull();
      availableBytes = 1L << 40;
      fill(9, false);
    }
    assertThat(states()).containsExactly("1 5 memory", "1 7 memory", "1 9 memory");
  }

  @Test
  void givenStatesOfBothKinds_whenRecalledAsTheOther_thenTheyDoNotFit() throws Exception {
    keep(ONE, 5, 0, 1);
    keep(ONE, 6, 0, 1, Wanted.whole("muster.files.0.json", ElementType.I64, SHAPE));
    desk.takes(OTHER, new FromWorker.Recall(2, 5, "memory", 1, ring(), null, List.of()));
    assertThat(answer(ToWorker.Recalled.class).problem()).startsWith("[mismatch]");
    desk.takes(OTHER, new FromWorker.Recall(2, 6, "memory", 1, ring(), null, null));
    assertThat(answer(ToWorker.Recalled.class).problem()).startsWith("[mismatch]");
    desk.takes(OTHER, new FromWorker.Recall(2, 6, "memory", 1, ring(), null, List.of()));
    assertThat(answer(ToWorker.Recalled.class).problem()).isEmpty();
  }
}
