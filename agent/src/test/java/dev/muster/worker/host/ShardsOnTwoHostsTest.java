package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.SpecFixtures;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.NodeProfile;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.restore.Wanted;
import dev.muster.state.snapshot.HostMemory;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.snapshot.SnapshotWriter;
import dev.muster.state.storage.ElementType;
import dev.muster.state.storage.MappedState;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Two agents with a large shard each, in real files. The test acts as their ranks and their master.
 */
@Timeout(120)
class ShardsOnTwoHostsTest {
  private static final long SHARD_BYTES = HeldSnapshots.IN_PLACE_BYTES_MIN;
  private static final Wanted STATE =
      Wanted.whole("w", ElementType.I64, List.of(SHARD_BYTES / Long.BYTES));

  @TempDir Path folder;
  private volatile long availableBytes = 1L << 40;
  private long generation = 1;
  private ToMaster.Stored copied = new ToMaster.Stored(Generation.NONE, 0);
  private Host first;
  private Host second;
  private List<Host> hosts;

  @BeforeEach
  void open() throws IOException {
    first = new Host("a", 0);
    second = new Host("b", 1);
    hosts = List.of(first, second);
  }

  @AfterEach
  void close() {
    hosts.forEach(host -> host.desk.close());
    hosts.forEach(host -> host.checkpoints.close());
  }

  private final class Host {
    final BlockingQueue<ToWorker> answers = new LinkedBlockingQueue<>();
    final NodeMemory memory = new NodeMemory(() -> availableBytes, List::of, List::of, _ -> {});
    final int shard;
    final Pages pages;
    final Checkpoints checkpoints;
    final StateDesk desk;
    final ToAgent.Peer peer;
    WorkerId worker;

    Host(String name, int shard) throws IOException {
      this.shard = shard;
      var node = new NodeId(name);
      var shared = Files.createDirectory(folder.resolve("shm-" + name));
      worker = new WorkerId(node, 0);
      pages = new Pages(shared);
      checkpoints = new Checkpoints(node, shared, RunFolder.create(folder.resolve("run-" + name)));
      checkpoints.of(job());
      var link = BulkTransport.tcp(new byte[BulkTransport.KEY_BYTES_MIN], BulkLimits.DEFAULT);
      peer = new ToAgent.Peer(node, checkpoints.serve(link, BulkTransport.LOOPBACK, "run", node));
      desk = new StateDesk(pages, checkpoints, memory, (_, answer) -> answers.add(answer), _ -> {});
    }

    <A> A ask(FromWorker request, Class<A> type) throws InterruptedException {
      desk.takes(worker, request);
      return type.cast(answers.take());
    }

    FromWorker.Reserve request(long step, boolean last) {
      return new FromWorker.Reserve(
          generation, step, shard, 2, 1, false, false, last, null, null, null);
    }

    ToWorker.Reserved reserve(long step, boolean last) throws Exception {
      try (var arena = Arena.ofShared()) {
        StateFiles.create(LocalMessage.stateFile(pages.file(worker)), STATE, arena);
      }
      return ask(request(step, last), ToWorker.Reserved.class);
    }

    /** Returns whether there was a buffer for the step. */
    boolean saves(long step, boolean last) throws Exception {
      if (reserve(step, last).file() == null) {
        return false;
      }
      var filled = new FromWorker.Filled(generation, step, 0, 1, false);
      return ask(filled, ToWorker.Kept.class).problem() == null;
    }

    void pushes(long step) throws Exception {
      var pushed = new CompletableFuture<AgentEvent>();
      var peers = List.of(first.peer, second.peer);
      checkpoints.push(new AgentAction.Push(worker, generation, step, peers), pushed::complete);
      assertThat(((AgentEvent.ShardWritten) pushed.get()).problem()).isEmpty();
    }

    void replacesItsRank() {
      desk.ended(worker);
      worker = new WorkerId(worker.node(), worker.number() + 1);
    }

    /** Returns copies that are prepared on the caller's thread. */
    ExpectedCopies copiesInGroup() {
      var copies = new ExpectedCopies(checkpoints, memory, Runnable::run);
      copies.observe(form());
      copies.saves(new ExpectedCopies.Share(1, SHARD_BYTES + 4096));
      return copies;
    }

    NodeProfiles profiles(ExpectedCopies copies, List<ToMaster> reports) {
      var ranks = new OneRank(copies, 1, "");
      return new NodeProfiles(worker.node(), checkpoints.places().shared(), ranks, reports::add);
    }

    List<Integer> shardsOf(long step) {
      return SnapshotCensus.of(checkpoints.places()).complete().stream()
          .filter(found -> found.point().step() == step)
          .map(found -> found.point().rank())
          .toList();
    }

    long buffers() {
      var places = checkpoints.places();
      return (places.takenBytes(places.shared()) + places.takenBytes(places.folder()))
          / SHARD_BYTES;
    }
  }

  private record OneRank(ExpectedCopies copies, int count, String imports)
      implements NodeProfiles.Ranks {
    @Override
    public void expect(ToAgent.Welcome job, int count, String imports) {
      throw new AssertionError("no profile has imports");
    }
  }

  private ToAgent.Form form() {
    var members = hosts.stream().map(host -> new Member(host.worker, host.shard)).toList();
    return new ToAgent.Form(new Group(new Generation(generation), members), 0, 0, List.of());
  }

  private static JobSpec job() {
    var worker = SpecFixtures.cpuWorker(false, List.of("x"), Map.of(), Map.of(), 1 << 20);
    var hang = new JobSpec.Hang(3, 1);
    return SpecFixtures.unsavedJob(
            "job", 9, 100, 2, 2, 0, true, 3, 10, 0, 0, 1, 1, hang, List.of(), worker)
        .with(new JobSpec.Checkpoint(1, 2, 1, 1, 5, 0, "", BulkCarrier.TCP));
  }

  private void hold(long sending) {
    var step = new ToMaster.Stored(new Generation(generation), sending);
    hosts.forEach(h -> h.checkpoints.held().hold(new AgentAction.HoldSnapshots(copied, step)));
  }

  private void allSave(long step) throws Exception {
    for (var host : hosts) {
      assertThat(host.saves(step, false)).isTrue();
      assertEachHostHasTheCopiedStep();
    }
  }

  private void round(long step) throws Exception {
    hold(step);
    allSave(step);
    for (var host : hosts) {
      host.pushes(step);
      assertEachHostHasTheCopiedStep();
    }
    copied = new ToMaster.Stored(new Generation(generation), step);
    hold(0);
  }

  private void assertEachHostHasTheCopiedStep() {
    for (var host : copied.step() == 0 ? List.<Host>of() : hosts) {
      assertThat(host.shardsOf(copied.step())).contains(0, 1);
    }
  }

  @Test
  void givenRoundsAndARestartOfAllRanks_thenFourBuffersKeepAWholeStepOnEachHost() throws Exception {
    round(1);
    allSave(2);
    allSave(3);
    round(4);
    allSave(5);
    assertThat(hosts).extracting(Host::buffers).containsOnly(4L);
    hosts.forEach(Host::replacesItsRank);
    generation++;
    allSave(6);
    allSave(7);
    round(8);
    assertThat(hosts).extracting(Host::buffers).containsOnly(4L);
  }

  @Test
  void givenExpectedCopies_whenTheyArrive_thenTheyTakeThePagesThatArePrepared() throws Exception {
    hosts.forEach(host -> host.copiesInGroup().ofPartners());
    assertThat(hosts).extracting(Host::buffers).containsOnly(2L);
    assertThat(first.checkpoints.census()).isEmpty();
    round(1);
    round(2);
    assertThat(hosts).extracting(Host::buffers).containsOnly(4L);
  }

  @Test
  void givenPagesThatNoCopyHasTaken_whenTheGroupsFirstRoundEnds_thenTheyAreFreed() {
    var copies = first.copiesInGroup();
    copies.ofLostNode(new ExpectedCopies.Share(3, SHARD_BYTES));
    var group = new Generation(generation);
    copies.observe(new ToAgent.HoldSnapshots(group, copied, 8));
    assertThat(first.buffers()).isEqualTo(3);
    copies.observe(new ToAgent.HoldSnapshots(group, new ToMaster.Stored(group, 8), 0));
    assertThat(first.buffers()).isZero();
  }

  @Test
  void givenAShardThatGrowsByAFewBytes_whenTheLeaseIsRenewed_thenOneProfileIsReported() {
    var copies = first.copiesInGroup();
    var reports = new ArrayList<ToMaster>();
    var profiles = first.profiles(copies, reports);
    profiles.observe(form());
    for (int more = 1; more < 4; more++) {
      copies.saves(new ExpectedCopies.Share(1, SHARD_BYTES + more));
      profiles.observe(new ToAgent.Lease(more, new Generation(generation), false));
    }
    assertThat(reports).hasSize(1);
    assertThat(((ToMaster.Profiled) reports.getFirst()).profile().shardBytes())
        .isBetween(SHARD_BYTES + 3, SHARD_BYTES * 102 / 100);
  }

  @Test
  void givenPagesThatASpareNodeHasGivenUp_whenTheSameShardsAreOffered_thenThePagesStayFree() {
    var copies = first.copiesInGroup();
    var profiles = first.profiles(copies, new ArrayList<>());
    var offer = new ToAgent.ExpectRanks(new NodeProfile(1, 2, SHARD_BYTES, 0, ""));
    profiles.observe(new ToAgent.Welcome(new RunId("run"), 1, 1, 1, job()));
    profiles.observe(offer);
    assertThat(first.buffers()).isEqualTo(2);
    copies.giveUp();
    profiles.observe(offer);
    assertThat(first.buffers()).isZero();
  }

  @Test
  void givenLittleMemory_whenCopiesAreExpected_thenTheRanksOwnSnapshotsKeepTheirRoom() {
    availableBytes = HostMemory.RESERVE_BYTES + 3 * SHARD_BYTES;
    first.copiesInGroup().ofPartners();
    assertThat(first.buffers()).isZero();
  }

  @Test
  void givenAFirstSnapshot_thenItWaitsForOneBuffer_andTheOtherFollows() throws Exception {
    first.reserve(1, false);
    assertThat(first.buffers()).isEqualTo(1);
    assertThat(first.checkpoints.held().isInPlace(Checkpoints.name(first.worker))).isTrue();
    first.ask(new FromWorker.Filled(generation, 1, 0, 1, false), ToWorker.Kept.class);
    first.ask(new FromWorker.Note("", null), ToWorker.Noted.class); // follows the allocation
    assertThat(first.buffers()).isEqualTo(2);
  }

  @ParameterizedTest
  @CsvSource({"true, 2, 0", "false, 1, 1"})
  void givenNoRoomForTheSecondBuffer_thenSparesYield_orOneLineReportsTheSingleBuffer(
      boolean doSparesFreeRoom, int buffers, int lines) throws Exception {
    var stops = new ArrayList<AgentEvent>();
    var memory =
        new NodeMemory(
            () -> doSparesFreeRoom && !stops.isEmpty() ? 1L << 40 : availableBytes,
            List::of,
            List::of,
            stops::add);
    var said = new ArrayList<AgentEvent>();
    var places = first.checkpoints.places();
    var allocator =
        new BufferAllocator(first.checkpoints, memory, first.desk.copies(), said::add, () -> 0);
    try (var arena = Arena.ofShared();
        var writer = new SnapshotWriter(places, Checkpoints.name(first.worker))) {
      StateFiles.create(folder.resolve("state"), STATE, arena);
      var state = MappedState.read(folder.resolve("state"), arena);
      for (long step = 1; step <= 3; step++) {
        long bytes = writer.shared().describe(new SnapshotPoint(step, 1, 0, 2), state);
        var request = first.request(step, false);
        assertThat(allocator.reserve(first.worker, request, writer.shared(), bytes, places))
            .isPresent();
        writer.shared().complete(1, step);
        availableBytes = 0; // before the allocation that follows the first snapshot
      }
      assertThat(writer.shared().count()).isEqualTo(buffers);
    }
    assertThat(stops).hasSize(1);
    assertThat(said)
        .hasSize(lines)
        .allMatch(e -> e.toString().contains("gives up the second copy"));
  }

  @Test
  void givenARoundThatOneHostHasFailed_whenTheNextArrives_thenItReplacesThatOne() throws Exception {
    round(1);
    hold(2);
    allSave(2);
    first.pushes(2);
    round(3);
    assertThat(second.shardsOf(2)).isEmpty();
    assertThat(hosts).extracting(Host::buffers).containsOnly(4L);
  }

  @Test
  void givenARoundUnderWay_thenOnlyTheLastSnapshotTakesItsBuffer() throws Exception {
    round(1);
    hold(2);
    allSave(2);
    assertThat(first.saves(3, false)).isFalse();
    assertThat(first.saves(3, true)).isTrue();
    assertEachHostHasTheCopiedStep();
  }

  @Test
  void givenBothBuffersInUseForMinutes_thenAThirdIsAllocated() throws Exception {
    round(1);
    hold(2);
    allSave(2);
    first.desk.ended(first.worker);
    first.ask(new FromWorker.Note("", null), ToWorker.Noted.class); // the writer is closed
    var nowNs = new AtomicLong();
    var places = first.checkpoints.places();
    var allocator =
        new BufferAllocator(
            first.checkpoints, first.memory, first.desk.copies(), _ -> {}, nowNs::get);
    try (var arena = Arena.ofShared();
        var writer = new SnapshotWriter(places, Checkpoints.name(first.worker))) {
      StateFiles.create(folder.resolve("state"), STATE, arena);
      var state = MappedState.read(folder.resolve("state"), arena);
      long bytes = writer.shared().describe(new SnapshotPoint(3, 1, 0, 2), state);
      var request = first.request(3, false);
      assertThat(allocator.reserve(first.worker, request, writer.shared(), bytes, places))
          .isEmpty();
      nowNs.set(TimeUnit.MINUTES.toNanos(6));
      assertThat(allocator.reserve(first.worker, request, writer.shared(), bytes, places))
          .isPresent();
    }
    assertEachHostHasTheCopiedStep();
  }

  @Test
  void givenPreparedBuffers_thenSnapshotsUseThem_andNothingIsGivenUpForThem() throws Exception {
    var prepare = new FromWorker.Prepare(1, SHARD_BYTES + 256, 1, false, true, 0, null);
    var prepared = first.ask(prepare, ToWorker.Prepared.class);
    assertThat(prepared.offsets()).hasSize(2);
    for (int i = 0; i < 2; i++) {
      var reserved = first.reserve(++generation, false);
      assertThat(List.of(reserved.offset(), reserved.bytes()))
          .containsExactly(prepared.offsets().get(i), prepared.sizes().get(i));
      first.ask(new FromWorker.Filled(generation, generation, 0, 1, false), ToWorker.Kept.class);
    }
    availableBytes = HostMemory.RESERVE_BYTES + 3 * SHARD_BYTES / 2;
    assertThat(second.ask(prepare, ToWorker.Prepared.class).offsets()).isEmpty();
  }
}
