package dev.muster.master.job.group;

import static dev.muster.master.job.JobFixtures.checkpointsListed;
import static dev.muster.master.job.JobFixtures.savingLocally;
import static dev.muster.protocol.run.Anomaly.DEVICE_WRONG;
import static dev.muster.protocol.run.Anomaly.REPLICAS_DIFFER;
import static dev.muster.protocol.run.Anomaly.STEP_CONFIRMED;
import static dev.muster.protocol.run.Anomaly.STEP_SUSPECT;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunState;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What a job of three ranks does about wrong numbers. */
class AnomalyTest {
  private static final NodeId A = new NodeId("a");

  private final List<WorkerId> alive = new ArrayList<>();
  private final List<ToMaster.Snapshot> memory = new ArrayList<>();
  private DrivenJob job;
  private boolean persists;
  private int started;

  private void trains(boolean withStorage, long step) {
    persists = withStorage;
    var saves = savingLocally(8, withStorage ? 60 * DrivenJob.SECOND : 0, 3, 0, "");
    job = new DrivenJob(DrivenJob.config(3, 3, 1, saves));
    job.registers(A, 1);
    startLaunched();
    job.trains(step);
  }

  @AfterEach
  void replaysAlike() {
    assertThat(job.differentInReplay()).isEmpty();
  }

  private void startLaunched() {
    while (started < job.launched().size()) {
      alive.add(job.launched().get(started++));
      job.ready(alive.getLast());
    }
  }

  private Generation generation() {
    return job.latestForm().group().generation();
  }

  private WorkerId rank(int rank) {
    return job.latestForm().group().worker(rank);
  }

  private ToMaster.Anomaly anomaly(String kind, long step, long soundStep, Integer... ranks) {
    var evidence = Map.of("tensor", "weight");
    return new ToMaster.Anomaly(
        rank(0), generation(), step, kind, List.of(ranks), soundStep, "found", evidence);
  }

  private void finds(String kind, long step, long soundStep, Integer... ranks) {
    job.says(A, anomaly(kind, step, soundStep, ranks));
  }

  private void inMemory(long step) {
    memory.add(new ToMaster.Snapshot(generation(), step, 0, 1));
  }

  private void stored(long step) {
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), step, ""));
  }

  private void exits(WorkerId worker, Exit exit) {
    alive.remove(worker);
    job.says(A, new ToMaster.WorkerExited(worker, generation(), exit, -1, 0, ""));
  }

  /** The agent obeys: it kills and starts workers, and its survivors leave with this step. */
  private void leavesWith(long step) {
    var ended = generation();
    assertThat(job.revoked(A)).as(job.notes()).isEqualTo(ended);
    List.copyOf(alive).stream()
        .filter(job.killed()::contains)
        .forEach(w -> exits(w, Exit.signal(9)));
    var survivors =
        job.latestForm().group().members().stream()
            .map(Member::worker)
            .filter(alive::contains)
            .map(worker -> new ToMaster.Survivor(worker, step))
            .toList();
    job.says(A, new ToMaster.Revoked(A, ended, survivors, List.copyOf(memory), false));
    startLaunched();
  }

  private Result finishes(String... digests) {
    job.trains(999);
    for (int rank = 0; rank < 3; rank++) {
      var digest = digests.length == 0 ? "00" : digests[rank];
      job.says(
          A, new ToMaster.WorkerFinished(rank(rank), generation(), 1000, 1, digest, List.of()));
    }
    if (persists) {
      stored(1000);
    }
    return ends();
  }

  private Result ends() {
    List.copyOf(alive).forEach(worker -> exits(worker, Exit.code(0)));
    return job.result();
  }

  private void assertRolledBackTo(long step, Medium from) {
    var form = job.latestForm();
    assertThat(form.startStep()).as(job.notes()).isEqualTo(step);
    assertThat(form.restore().from()).isEqualTo(from);
    assertThat(form.needState()).containsExactly(0, 1, 2);
    assertThat(form.skipped()).isEmpty();
  }

  /** Both steps are on storage. */
  private void assertEndsAndResumesFrom(long sound, long tainted) {
    job.says(A, new ToMaster.LastSaved(A, generation()));
    assertThat(ends().checkpointStep()).isEqualTo(sound);
    job.reopened();
    job.registers(A, 2);
    var listed =
        List.of(
            new ToMaster.Stored(generation(), sound), new ToMaster.Stored(generation(), tainted));
    job.says(A, checkpointsListed(A, listed, ""));
    startLaunched();
    assertRolledBackTo(sound, Medium.STORAGE);
  }

  private void usesGpus() {
    var gpus =
        IntStream.range(0, 3)
            .mapToObj(n -> new ToMaster.AssignedGpu(rank(n), n, "GPU-" + n))
            .toList();
    job.says(A, new ToMaster.GpusAssigned(A, gpus));
  }

  @Test
  void givenMinority_whenReportedTwice_thenAllRollBackOnceWithTheSameData() {
    trains(false, 50);
    inMemory(40);
    inMemory(48);
    var found = anomaly(REPLICAS_DIFFER, 50, 44, 1);
    job.says(A, found);
    job.compacted();
    leavesWith(50);
    assertRolledBackTo(40, Medium.MEMORY);
    job.trains(60);
    job.says(A, found);
    assertThat(job.sent(ToAgent.DiscardStates.class))
        .as("the tainted states, and at the new group's first step all after its start")
        .containsExactly(
            new ToAgent.DiscardStates(new Generation(1), 44),
            new ToAgent.DiscardStates(new Generation(1), 40));
    var result = finishes();
    assertThat(result.reason()).isEqualTo("committed 1000 steps");
    assertThat(result.generations()).isEqualTo(2);
    assertThat(result.anomalies())
        .containsExactly(
            new Anomaly(
                1,
                50,
                REPLICAS_DIFFER,
                List.of(1),
                "a",
                "worker a/1",
                "rolled back to step 40",
                "found",
                found.evidence()));
  }

  @Test
  void givenRollback_whenItsGroupEndsBeforeAnyRankRestores_thenTheWrongStateIsNotUsed() {
    trains(false, 50);
    inMemory(40);
    finds(REPLICAS_DIFFER, 50, 40);
    leavesWith(50);
    exits(rank(2), Exit.signal(9));
    leavesWith(50);
    assertThat(generation().number()).isEqualTo(3);
    assertRolledBackTo(40, Medium.MEMORY);
    job.trains(70);
    exits(rank(2), Exit.signal(9));
    leavesWith(70);
    assertThat(job.latestForm().startStep()).as("what they hold counts again").isEqualTo(70);
  }

  @Test
  void givenDeathOfRank_whenTheReportComesDuringOrAfterTheRecovery_thenItStillRollsBack() {
    trains(false, 50);
    inMemory(40);
    var first = anomaly(REPLICAS_DIFFER, 50, 40, 1);
    exits(rank(2), Exit.signal(9));
    job.says(A, first);
    leavesWith(50);
    assertRolledBackTo(40, Medium.MEMORY);
    job.trains(90);
    inMemory(80);
    final var second = anomaly(REPLICAS_DIFFER, 90, 90, 0);
    exits(rank(2), Exit.signal(9));
    leavesWith(90);
    job.trains(91);
    job.says(A, second);
    leavesWith(91);
    assertRolledBackTo(80, Medium.MEMORY);
  }

  @Test
  void givenTaintedCheckpoint_whenTheRunIsStoppedAndResumed_thenItIsNotUsed() {
    trains(true, 300);
    stored(100);
    stored(250);
    finds(DEVICE_WRONG, 300, 200, 1);
    job.stopRequested();
    assertEndsAndResumesFrom(100, 250);
  }

  @Test
  void givenSoundMajority_whenRankZeroDiffers_thenItOnlyTakesTheirState() {
    trains(false, 50);
    finds(REPLICAS_DIFFER, 50, 50, 0);
    leavesWith(50);
    assertThat(job.latestForm().startStep()).isEqualTo(50);
    assertThat(job.latestForm().sourceRank()).isEqualTo(1);
    assertThat(job.latestForm().needState()).containsExactly(0);
  }

  @Test
  void givenNothingSaved_whenTheStartIsNear_thenTrainingStartsOver() {
    trains(false, 50);
    finds(REPLICAS_DIFFER, 50, 0);
    leavesWith(50);
    assertThat(generation().number()).isEqualTo(2);
    assertThat(job.latestForm().startStep()).isZero();
    assertThat(finishes().inDoubt()).isEmpty();
  }

  @Test
  void givenNothingSaved_whenTheStartIsFar_thenTheMajorityIsTakenInDoubt() {
    trains(false, 50);
    finds(REPLICAS_DIFFER, 5000, 4950, 0);
    leavesWith(500);
    assertThat(job.latestForm().startStep()).isEqualTo(500);
    assertThat(job.latestForm().needState()).containsExactly(0);
    var result = finishes();
    assertThat(result.state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(result.reason()).contains("in doubt", "steps 4951 to 5000");
  }

  @Test
  void givenNothingSavedAndNoMajority_whenTheStartIsFar_thenTheRunFails() {
    trains(false, 50);
    finds(REPLICAS_DIFFER, 5000, 4950);
    leavesWith(500);
    assertThat(job.groups()).isEqualTo(1);
    assertThat(ends().exitCode()).isEqualTo(1);
    assertThat(job.result().reason()).contains("no majority", "muster.checkpoint.memory-every");
  }

  @Test
  void givenScriptThatMakesReplicasDiffer_whenItRecurs_thenComparingStopsAndNoGpuIsBarred() {
    trains(false, 24);
    usesGpus();
    inMemory(16);
    for (int time = 0; time < 3; time++) {
      finds(REPLICAS_DIFFER, 24, 16, 1);
      leavesWith(24);
      job.trains(24);
    }
    assertThat(job.latestForm().startStep()).isEqualTo(24);
    assertThat(job.latestForm().checks()).containsExactly(Map.entry("replicas", "0"));
    assertThat(job.killed()).isEmpty();
    var result = finishes();
    assertThat(result.exitCode()).isEqualTo(94);
    assertThat(result.inDoubt()).singleElement().asString().contains("the script itself");
    assertThat(job.sent(ToAgent.RecordDoubts.class).getLast().doubts()).isEqualTo(result.inDoubt());
  }

  @Test
  void givenDoubt_whenTheNodeMayHaveMissedIt_thenItIsSentAgain() {
    trains(true, 24);
    finds(Anomaly.DATA_DIFFERS, 24, 16, 1);
    var order = job.sent(ToAgent.RecordDoubts.class).getFirst();

    job.registers(new NodeId("b"), 1);

    assertThat(job.sent(ToAgent.RecordDoubts.class)).containsExactly(order, order);
  }

  @Test
  void givenDifferencesThatMove_whenNoRollbackGetsPastThem_thenRollbacksAreBounded() {
    trains(false, 24);
    inMemory(16);
    for (int time = 0; time < 6; time++) {
      assertThat(job.latestForm().checks()).isEmpty();
      finds(REPLICAS_DIFFER, 24, 16, time % 3);
      leavesWith(24);
      job.trains(24);
    }
    assertThat(finishes().reason()).contains("in doubt", "after 5 rollbacks");
  }

  @Test
  void givenSuspectStep_whenItStaysSuspect_thenItIsReplayedOnlySoOften() {
    trains(false, 50);
    for (int time = 0; time < 6; time++) {
      assertThat(job.latestForm().checks()).isEmpty();
      finds(STEP_SUSPECT, 51, 50, 1);
      finds(STEP_SUSPECT, 51, 50, 2);
      leavesWith(50);
      assertThat(job.latestForm().startStep()).isEqualTo(50);
      assertThat(job.latestForm().needState()).isEmpty();
    }
    assertThat(job.latestForm().checks()).containsEntry("gradients", "false");
    assertThat(finishes().anomalyCounts()).containsExactly(Map.entry(STEP_SUSPECT, 6L));
  }

  @Test
  void givenProcessThatWasWrongTwice_whenItHasNoGpu_thenAnotherTakesItsRank() {
    trains(false, 50);
    finds(DEVICE_WRONG, 30, 30, 1);
    finds(DEVICE_WRONG, 31, 31, 2);
    assertThat(job.revoked(A)).isNull();
    finds(DEVICE_WRONG, 50, 50, 1);
    assertThat(job.killed()).containsExactly(new WorkerId(A, 1));
    leavesWith(50);
    assertThat(rank(1)).isEqualTo(new WorkerId(A, 3));
    assertThat(job.latestForm().needState()).containsExactly(1);
    assertThat(job.notes()).contains("worker a/1 of node a was wrong twice, at steps 30 and 50");
    assertThat(finishes().anomalies()).extracting(Anomaly::remedy).containsOnly("");
  }

  @Test
  void givenBarredProcess_whenItHasTrainedOnUntilItsKill_thenThoseStepsAreRedone() {
    trains(false, 50);
    inMemory(40);
    finds(DEVICE_WRONG, 30, 30, 1);
    finds(DEVICE_WRONG, 50, 50, 1);
    leavesWith(51);
    assertRolledBackTo(40, Medium.MEMORY);
    assertThat(finishes().anomalies().getLast().remedy()).isEqualTo("rolled back to step 40");
  }

  @Test
  void givenBarredProcessThatHasTrainedOn_whenNothingIsSaved_thenTheResultIsInDoubt() {
    trains(false, 50);
    finds(DEVICE_WRONG, 30, 30, 1);
    finds(DEVICE_WRONG, 5000, 5000, 1);
    leavesWith(5002);
    assertThat(job.latestForm().startStep()).isEqualTo(5002);
    assertThat(job.notes()).contains("steps 5001 to 5002");
  }

  @Test
  void givenBarredProcessThatHasTrainedOn_whenTheRunIsStoppedAtOnce_thenItResumesBeforeThat() {
    trains(true, 50);
    stored(40);
    finds(DEVICE_WRONG, 30, 30, 1);
    finds(DEVICE_WRONG, 50, 50, 1);
    startLaunched();
    job.stopRequested();
    stored(52);
    assertEndsAndResumesFrom(40, 52);
  }

  @ParameterizedTest
  @ValueSource(longs = {998, 995}) // a second strike, and a wrong update
  void givenTaintedLastSteps_whenRankZeroFinishesBeforeItsGroupEnds_thenTheyAreRedone(long sound) {
    trains(false, 998);
    inMemory(992);
    finds(DEVICE_WRONG, 30, 30, 1);
    finds(DEVICE_WRONG, 998, sound, 1);
    job.says(A, new ToMaster.WorkerFinished(rank(0), generation(), 1000, 1, "00", List.of()));
    leavesWith(1000);
    assertRolledBackTo(992, Medium.MEMORY);
    assertThat(finishes("01", "01", "01").reason()).isEqualTo("committed 1000 steps");
  }

  @Test
  void givenRankZeroThatAloneDiffers_whenItFinishesBeforeItsGroupEnds_thenItIsRepaired() {
    trains(false, 1000);
    finds(REPLICAS_DIFFER, 1000, 1000, 0);
    job.says(A, new ToMaster.WorkerFinished(rank(0), generation(), 1000, 1, "01", List.of()));
    leavesWith(1000);
    assertThat(job.latestForm().needState()).as(job.notes()).containsExactly(0);
    assertThat(generation().number()).isEqualTo(2);
    assertThat(finishes().parametersDigest()).isEqualTo("00");
    assertThat(job.notes()).doesNotContain("parameters differ");
  }

  @Test
  void givenGpuThatWasWrongUnderTwoWorkers_whenAnAgentRegisters_thenItIsBarredAgain() {
    trains(false, 50);
    usesGpus();
    finds(DEVICE_WRONG, 30, 30, 1);
    exits(rank(1), Exit.signal(9));
    leavesWith(50);
    job.trains(60);
    usesGpus();
    finds(DEVICE_WRONG, 60, 60, 1);
    var order = new ToAgent.BarGpus(List.of("GPU-1"));
    assertThat(job.sent(ToAgent.BarGpus.class)).containsExactly(order);
    job.masterReplaced(job.journaled());
    job.registers(A, 2);
    assertThat(job.sent(ToAgent.BarGpus.class)).containsExactly(order, order);
  }

  @Test
  void givenWrongLastStep_whenNoGroupCanRedoIt_thenTheRunDoesNotSucceed() {
    trains(false, 1000);
    inMemory(992);
    job.beats(A, generation(), 1000);
    finds(REPLICAS_DIFFER, 1000, 992, 1);
    List.copyOf(alive).forEach(worker -> exits(worker, Exit.signal(9)));
    job.says(A, new ToMaster.Revoked(A, generation(), List.of(), List.copyOf(memory), false));
    job.says(A, new ToMaster.GpusFailed(A, "GPU 0", 0, List.of()));
    for (int seconds = 0; seconds < 7200 && job.result() == null; seconds++) {
      job.beats(A, generation(), 1000);
      job.passes(DrivenJob.SECOND);
    }
    assertThat(job.result().exitCode()).as(job.notes()).isEqualTo(75);
    assertThat(job.result().reason()).startsWith("no group");
  }

  @Test
  void givenManyReports_whenTheRunEnds_thenAllAreCountedAndTheFirstAndNewestKept() {
    trains(false, 500);
    IntStream.rangeClosed(1, 200).forEach(step -> finds(STEP_CONFIRMED, step, step));
    finds("No \"kind\"", 201, 201, -1, 99);
    var result = finishes();
    assertThat(result.anomalyCounts()).isEqualTo(Map.of(STEP_CONFIRMED, 200L, "unknown", 1L));
    assertThat(result.anomalies())
        .hasSize(50)
        .extracting(Anomaly::step)
        .startsWith(1L)
        .endsWith(201L);
    assertThat(result.generations()).isEqualTo(1);
  }

  @Test
  void givenStateThatRecoveryLacks_whenReported_thenTrainingContinuesInDoubt() {
    trains(false, 50);
    finds(Anomaly.STATE_LOST, 50, 50);
    var result = finishes();
    assertThat(result.generations()).isEqualTo(1);
    assertThat(result.exitCode()).isEqualTo(94);
    assertThat(result.state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(job.shutdowns().getLast().end().exitCode()).isEqualTo(94);
    assertThat(result.inDoubt()).hasSize(1);
  }

  @Test
  void givenOtherDataAfterRecovery_whenReported_thenTrainingContinuesInDoubt() {
    trains(false, 50);
    finds(Anomaly.DATA_DIFFERS, 50, 50);
    var result = finishes();
    assertThat(result.generations()).isEqualTo(1);
    assertThat(result.inDoubt()).hasSize(1);
  }

  @Test
  void givenAnotherLossOfRedoneStep_whenWrongStepWasFoundBefore_thenOnlyTheFirstIsRecorded() {
    trains(false, 50);
    finds(Anomaly.LOSS_DIFFERS, 48, 48);
    finds(Anomaly.LOSS_SPIKE, 49, 49);
    finds(Anomaly.LOSS_DIFFERS, 50, 50);
    var result = finishes();
    assertThat(result.anomalyCounts()).containsEntry(Anomaly.LOSS_DIFFERS, 1L);
    assertThat(result.inDoubt()).isEmpty();
  }

  @Test
  void givenParametersThatDiffer_whenTheRunEnds_thenItsResultIsInDoubt() {
    trains(false, 50);
    var result = finishes("00", "01", "00");
    assertThat(result.exitCode()).isEqualTo(94);
    assertThat(result.reason()).contains("the result is in doubt: the ranks' parameters differ");
    assertThat(job.shutdowns().getFirst().reason()).isEqualTo(result.reason());
  }

  @Test
  void givenScriptThatGivesRanksOwnParameters_whenTheRunEnds_thenItSucceeds() {
    trains(false, 50);
    var result = finishes("00/own", "01", "01");
    assertThat(result.exitCode()).isZero();
    assertThat(result.parametersDigest()).isIn("00", "01");
  }

  @Test
  void givenDifferenceThatWasTheScripts_whenItsRankIsWrongOnce_thenItsDeviceIsNotBarred() {
    trains(false, 50);
    finds(DEVICE_WRONG, 30, 30, 1);
    finds(Anomaly.DIFFERENCE_CONFIRMED, 30, 30, 1);
    finds(DEVICE_WRONG, 50, 50, 1);
    assertThat(job.killed()).isEmpty();
    assertThat(finishes().exitCode()).isZero();
  }

  @Test
  void givenDataThatNeedsMoreRanks_whenItsGroupHasEnded_thenNoSmallerOneIsFormed() {
    job = new DrivenJob(DrivenJob.config(4, 3, 1, savingLocally(8, 0, 3, 0, ""))).withSlots(3);
    job.registers(A, 1);
    startLaunched();
    job.passes(60 * DrivenJob.SECOND);
    job.trains(50);
    var evidence = Map.of("worldSize", "4");
    job.says(
        A,
        new ToMaster.Anomaly(
            rank(0), generation(), 50, Anomaly.WRONG_SIZE, List.of(), 50, "of its data", evidence));
    leavesWith(50);
    assertThat(job.groups()).isEqualTo(1);
    assertThat(job.notes()).contains("only at a world size of 4").doesNotContain("failed: ");
  }

  @Test
  void givenDataThatNeedsMoreRanksThanTheJobMayHave_thenItEndsInsteadOfWaiting() {
    trains(false, 50);
    var evidence = Map.of("worldSize", "4");
    job.says(
        A,
        new ToMaster.Anomaly(
            rank(0), generation(), 50, Anomaly.WRONG_SIZE, List.of(), 50, "of its data", evidence));
    assertThat(job.groups()).isEqualTo(1);
    assertThat(job.notes()).contains("failed: the script resumes only at a world size of 4");
  }

  @Test
  void givenCheckpointsInDoubt_whenTheRunContinuesWithoutItsJournal_thenTheDoubtRemains() {
    trains(true, 50);
    var doubts = List.of("the replicas differed");
    job.says(A, new ToMaster.CheckpointsListed(A, List.of(), "", List.of(), List.of(), doubts));
    var result = finishes();
    assertThat(result.inDoubt()).isEqualTo(doubts);
    assertThat(result.exitCode()).isEqualTo(94);
  }
}
