package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.revokedHolding;
import static dev.muster.master.job.JobFixtures.savingWithCopies;
import static dev.muster.master.job.JobFixtures.workerReport;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.state.JobConfig;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec.Checkpoint;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** An unmanaged command on two nodes, whose ranks keep their framework's files in snapshots. */
class CopiesOfCommandTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final NodeId C = new NodeId("c");
  private static final Generation FIRST = new Generation(1);
  private static final Checkpoint SAVING =
      savingWithCopies(Checkpoint.AUTO, 2, Checkpoint.AUTO, 30 * SECOND, 3, 0, "");

  /** Beyond the job's number of steps, which means nothing to a command. */
  private static final long START = 5_000;

  private DrivenJob job;
  private List<NodeId> nodes = List.of(A, B);
  private Generation generation = FIRST;
  private long step = START;
  private List<Integer> worldSizes = List.of(2);

  private static JobConfig command() {
    return DrivenJob.config(DrivenJob.plain(2, 2).job().with(SAVING), 2);
  }

  private void starts() {
    job = new DrivenJob(command()).withSlots(1);
    nodes.forEach(node -> job.registers(node, 1));
    job.passes(2 * SECOND);
    assertThat(job.launched()).hasSize(2);
  }

  private void savesFiles(boolean durable) {

    for (var node : nodes) {
      job.says(node, new ToMaster.SavesFiles(node, generation, START, worldSizes, "", durable));
    }
  }

  private void seeFolders(String... identities) {
    while (!job.storageChecks().isEmpty()) {
      var check = job.storageChecks().pollFirstEntry();
      var node = check.getKey();
      var identity = identities[nodes.indexOf(node)];
      job.says(
          node,
          new ToMaster.StorageChecked(
              node, check.getValue().check(), "saved", identity, List.of(), ""));
    }
  }

  private void trainsOnOneStorage() {
    starts();
    savesFiles(true);
    seeFolders("one", "one");
  }

  /** A step takes a second. */
  private void trains(int seconds) {
    for (int beat = 0; beat < 2 * seconds; beat++) {
      step += beat % 2;
      nodes.forEach(node -> job.beats(node, generation, step));
      job.passes(SECOND / 2);
    }
  }

  private void written(long named, Medium to, String problem) {
    for (var node : nodes) {
      job.says(node, new ToMaster.ShardsWritten(node, generation, named, to, problem, false));
    }
  }

  private void snapshotsCost(long ns) {
    for (var node : nodes) {
      job.says(node, new ToMaster.SaveCost(node, generation, ns, SECOND));
    }
  }

  private void exits(WorkerId worker, Exit exit) {
    job.says(worker.node(), new ToMaster.WorkerExited(worker, generation, exit, step, 0, ""));
  }

  private void holds(NodeId node, ToMaster.Snapshot... snapshots) {
    job.says(node, revokedHolding(node, FIRST, List.of(), List.of(snapshots)));
  }

  private static ToMaster.Snapshot shard(long of, int rank) {
    return new ToMaster.Snapshot(FIRST, of, rank, 2);
  }

  @ParameterizedTest
  @CsvSource({"5, 1", "100, 16"})
  void givenTheSameCosts_thenItGetsTheIntervalOfManagedScripts(long costMs, int steps) {
    job = new DrivenJob(DrivenJob.config(DrivenJob.script(2).job().with(SAVING), 2));
    nodes.forEach(node -> job.registers(node, 1));
    for (var node : nodes) {
      job.says(node, new ToMaster.WorkerReady(new WorkerId(node, 0), 1, "tokens", true, ""));
    }
    job.trains(1);
    snapshotsCost(costMs * SECOND / 1000);
    var ofManaged = job.saveOrders().getLast();

    trainsOnOneStorage();
    snapshotsCost(costMs * SECOND / 1000);
    assertThat(job.saveOrders().getLast()).isEqualTo(ofManaged);
    assertThat(ofManaged.steps()).isGreaterThanOrEqualTo(steps).isNotEqualTo(8);
  }

  @Test
  void givenDurableFiles_whenItTrains_thenNearStepsAreCopiedHeldAndStored() {
    trainsOnOneStorage();
    trains(11);
    long copied = job.copies().getLast().step();
    assertThat(copied).isBetween(step, step + 16);
    written(copied, Medium.MEMORY, "");
    assertThat(job.sent(ToAgent.HoldSnapshots.class).getLast().copied())
        .isEqualTo(new ToMaster.Stored(FIRST, copied));

    job.compacted();
    trains(20);
    long stored = job.persists().getLast().step();
    written(stored, Medium.STORAGE, "");
    assertThat(job.commits()).containsExactly(new ToAgent.CommitCheckpoint(FIRST, stored, 2));
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenSecondTraining_whoseStepsCountFromOne_thenTheNextSnapshotIsCopied() {
    trainsOnOneStorage();
    step = 0;
    trains(11);
    long passed = job.copies().getLast().step();
    long newest = START + 8;
    job.says(A, new ToMaster.ShardsWritten(A, FIRST, passed, Medium.MEMORY, "gone", true, newest));

    assertThat(job.copies().getLast().step()).isBetween(newest + 1, newest + 16);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenFailover_whenTheRanksContinue_thenSoDoIntervalAndCopies(boolean duringCheck) {
    starts();
    savesFiles(true);
    if (!duringCheck) {
      seeFolders("one", "one");
    }
    snapshotsCost(SECOND / 10);
    final var interval = job.saveOrders().getLast();
    final int ordersBefore = job.saveOrders().size();
    job.masterReplaced(job.journaled());
    for (var worker : job.launched()) {
      job.registers(worker.node(), 1, workerReport(worker, 1, true, FIRST, step));
    }
    savesFiles(true);
    seeFolders("one", "one");
    trains(20);

    assertThat(job.launched()).hasSize(2);
    assertThat(job.saveOrders().subList(ordersBefore, job.saveOrders().size()))
        .containsOnly(interval);
    written(job.copies().getLast().step(), Medium.MEMORY, "");
    assertThat(job.notes()).contains("has 2 copies");
  }

  @Test
  void givenNoSharedFolder_thenThereAreCopiesButNoCheckpoints() {
    starts();
    savesFiles(true);
    seeFolders("one", "another");
    trains(60);

    assertThat(job.copies()).isNotEmpty();
    assertThat(job.persists()).isEmpty();
    assertThat(job.notes()).contains("snapshots stay in memory");
  }

  @Test
  void givenFilesThatTheRanksStoreThemselves_thenOnlyCopiesAreOrdered() {
    starts();
    savesFiles(false);
    trains(60);

    assertThat(job.notes()).doesNotContain("checkpoint");
    assertThat(job.storageChecks()).isEmpty();
    assertThat(job.saveOrders()).isEmpty();
    assertThat(job.copies()).extracting(ToAgent.Copy::step).containsOnly(1L);
    assertThat(job.persists()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenFailedSave_whenAllExit_thenTheRunFailsOnlyIfTheScriptAskedForIt(boolean asked) {
    trainsOnOneStorage();
    savesFiles(!asked);
    job.says(A, new ToMaster.CheckpointCommitted(A, FIRST, step, "disk full"));
    job.launched().forEach(worker -> exits(worker, Exit.code(0)));

    assertThat(job.result().exitCode()).as(job.notes()).isEqualTo(asked ? 75 : 0);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenLostNode_whenRestarted_thenItsSuccessorFetchesTheNewestWholeCopy(boolean listedLate) {
    trainsOnOneStorage();
    snapshotsCost(SECOND / 10);
    final int every = job.saveOrders().getLast().steps();
    job.loses(B);
    job.passes(2 * DrivenJob.LEASE_NS);
    exits(job.launched().getFirst(), Exit.signal(15));
    Runnable lists = () -> holds(A, shard(5008, 0), shard(5008, 1), shard(5016, 0));
    if (!listedLate) {
      lists.run();
    }
    job.registers(C, 1);
    job.passes(2 * SECOND);
    lists.run();

    var second = FIRST.next();
    var fromA = new ToAgent.ShardAt(1, new ToAgent.Peer(A, DrivenJob.bulk(A)));
    assertThat(job.fetches())
        .as(job.notes())
        .containsExactly(new ToAgent.Fetch(second, FIRST, 5008, 2, List.of(fromA)));
    assertThat(job.latestForm().saveEvery()).isEqualTo(every);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNewerCheckpointOfStop_whenRestarted_thenNothingIsFetched() {
    trainsOnOneStorage();
    job.loses(B);
    job.passes(2 * DrivenJob.LEASE_NS);
    job.says(A, new ToMaster.CheckpointCommitted(A, FIRST, 5011, ""));
    exits(job.launched().getFirst(), Exit.signal(15));
    holds(A, shard(5008, 0), shard(5008, 1), shard(5011, 0));
    job.registers(C, 1);
    job.passes(2 * SECOND);

    assertThat(job.launched()).hasSize(4);
    assertThat(job.fetches()).isEmpty();
  }

  private void reports(NodeId node, int number, String problem, ToMaster.Snapshot... snapshots) {
    var previous = number == 1 ? null : job.sent(ToAgent.StateChosen.class).getLast();
    var stored = List.of(new ToMaster.Stored(FIRST, 5000));
    var held = new ToMaster.Holdings(List.of(snapshots), stored, List.of(), "");
    job.says(
        node,
        new ToMaster.StatesHeld(node, generation, number, true, held, previous, node, problem));
  }

  private void restarts() {
    List.copyOf(job.launched()).forEach(worker -> exits(worker, Exit.signal(9)));
    job.passes(2 * SECOND);
    generation = generation.next();
  }

  @Test
  void givenReportsOfAllNodes_thenTheNewestWholeStateIsNamed_andAfterDamageTheCheckpoint() {
    trainsOnOneStorage();
    restarts();
    reports(A, 1, "", shard(5008, 0), shard(5016, 0));
    assertThat(job.sent(ToAgent.StateChosen.class)).as("node b may hold more").isEmpty();
    reports(B, 1, "", shard(5008, 1));
    assertThat(job.sent(ToAgent.StateChosen.class))
        .extracting(ToAgent.StateChosen::step)
        .containsExactly(5008L, 5008L);

    reports(A, 2, "", shard(5008, 0), shard(5016, 0));
    reports(B, 2, "[unreadable] [damaged] its checksum differs", shard(5008, 1));
    var second = job.sent(ToAgent.StateChosen.class).getLast();
    assertThat(second.state()).isEqualTo(new ToAgent.Restore(Medium.STORAGE, FIRST));
    assertThat(job.notes()).contains("node b cannot read step 5008 from memory: its checksum");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenSnapshotOfLaterGeneration_thenItWinsOverHigherStepsOfEarlierOnes() {
    trainsOnOneStorage();
    restarts();
    reports(A, 1, "", shard(5008, 0), new ToMaster.Snapshot(generation, 8, 0, 2));
    reports(B, 1, "", shard(5008, 1), new ToMaster.Snapshot(generation, 8, 1, 2));
    assertThat(job.sent(ToAgent.StateChosen.class).getLast().step()).isEqualTo(8);
  }

  @Test
  void givenAnswerThatTheMasterHasLost_thenTheOtherNodeGetsTheSame() {
    trainsOnOneStorage();
    restarts();
    var stored = new ToAgent.Restore(Medium.STORAGE, FIRST);
    var given = new ToAgent.StateChosen(generation, 1, stored, 4000, 0, false, null);
    job.says(A, new ToMaster.StatesHeld(A, generation, 1, true, null, given, A, ""));
    reports(B, 1, "", shard(5008, 0), shard(5008, 1));
    assertThat(job.sent(ToAgent.StateChosen.class)).containsExactly(given, given);
  }

  @Test
  void givenResize_thenTheRanksHalt_andSoManyStart() {
    worldSizes = List.of();
    trainsOnOneStorage();
    assertThat(job.resized(1, 1).text()).contains("only --elastic allows");
    assertThat(job.resized(1, 0).accepted()).isTrue();
    assertThat(job.sent(ToAgent.Halt.class)).hasSize(2);
    List.copyOf(job.launched()).forEach(worker -> exits(worker, Exit.code(143)));
    trains(30);
    assertThat(job.launched()).hasSize(3);

    assertThat(job.resized(2, 0).accepted()).isTrue();
    exits(job.launched().getLast(), Exit.code(143));
    trains(30);
    assertThat(job.launched()).hasSize(5);
    assertThat(job.notes()).doesNotContain("failure.charged");
  }

  @Test
  void givenPause_thenTheRanksHaltAndNoneStartsUntilItEnds_andNothingIsCharged() {
    trainsOnOneStorage();
    assertThat(job.paused(true).accepted()).isTrue();
    assertThat(job.sent(ToAgent.Halt.class)).hasSize(2);
    List.copyOf(job.launched()).forEach(worker -> exits(worker, Exit.code(143)));
    trains(30);
    assertThat(job.launched()).hasSize(2);
    assertThat(job.paused(false).accepted()).isTrue();
    job.passes(2 * SECOND);
    assertThat(job.launched()).hasSize(4);
    assertThat(job.notes()).doesNotContain("failure.charged");
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1})
  void givenReload_whenTheNewCodeExitsBeforeItsTraining_thenTheRunWaitsForTheNext(int exitCode) {
    trainsOnOneStorage();
    assertThat(job.reloaded(null).accepted()).isTrue();
    List.copyOf(job.launched()).forEach(worker -> exits(worker, Exit.code(143)));
    job.passes(2 * SECOND);
    generation = generation.next();
    List.copyOf(job.launched().subList(2, 4)).forEach(worker -> exits(worker, Exit.code(exitCode)));
    trains(30);
    assertThat(job.launched()).hasSize(4);
    assertThat(job.notes()).contains("reload 1 failed before its first step");

    assertThat(job.reloaded(null).accepted()).isTrue();
    job.passes(2 * SECOND);
    job.says(A, new ToMaster.Reached(A, generation.next(), ToMaster.Milestone.STEPPED, step + 1));
    assertThat(job.notes()).contains("reload 2 took over").doesNotContain("failure.charged");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenMastersOfNewRound_whenTheyAdoptTheRanks_thenIntervalAndCopiesContinue() {
    job = DrivenJob.ofRound(command(), A, B);
    step = 90_000;
    var members = List.of(new Member(new WorkerId(A, 0), 0), new Member(new WorkerId(B, 0), 1));
    var form =
        new ToAgent.Form(new Group(FIRST, members), 0, -1, List.of())
            .meeting(new ToAgent.Meeting(0, ""));
    for (var member : members) {
      var worker = member.worker();
      var history = new NodeHistory(1, form, true, 16, List.of(), false, "");
      job.registers(
          worker.node(), FIRST, history, List.of(workerReport(worker, 1, true, FIRST, step)));
    }
    job.says(A, new ToMaster.CheckpointsListed(A, List.of(), "", List.of(), List.of(), List.of()));
    savesFiles(true);
    seeFolders("one", "one");
    trains(20);

    assertThat(job.saveOrders()).extracting(ToAgent.SaveEvery::steps).containsOnly(16);
    assertThat(job.copies().getFirst().step()).isBetween(90_000L, 90_048L);
  }
}
