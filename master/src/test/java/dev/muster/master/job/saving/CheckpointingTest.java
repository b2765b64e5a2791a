package dev.muster.master.job.saving;

import static dev.muster.master.job.JobFixtures.checkpointsListed;
import static dev.muster.master.job.JobFixtures.leavingOnSignal;
import static dev.muster.master.job.JobFixtures.revokedHolding;
import static dev.muster.master.job.JobFixtures.savingWithCopies;
import static dev.muster.master.job.JobFixtures.workerReady;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.master.job.state.JobAction;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Snapshot;
import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.RunState;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Two workers on two nodes, snapshots every 10 steps, a checkpoint every minute. */
class CheckpointingTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final WorkerId FIRST = new WorkerId(A, 0);
  private static final WorkerId SECOND = new WorkerId(B, 0);
  private static final long MINUTE = 60 * DrivenJob.SECOND;

  private final DrivenJob job =
      new DrivenJob(
          DrivenJob.config(
              2, 2, 2, savingWithCopies(10, 2, 10 * DrivenJob.SECOND, MINUTE, 3, 0, "")));

  @BeforeEach
  void aGroupThatTrains() {
    job.registers(A, 1);
    job.registers(B, 1);
    job.ready(FIRST);
    job.ready(SECOND);
    assertThat(job.groups()).isEqualTo(1);
    job.trains(100);
  }

  private Generation generation() {
    return job.latestForm().group().generation();
  }

  private void written(NodeId node, long step, String problem, boolean passed) {
    job.says(
        node,
        new ToMaster.ShardsWritten(node, generation(), step, Medium.STORAGE, problem, passed));
  }

  private long ordered() {
    return job.persists().getLast().step();
  }

  @Test
  void givenTraining_whenAMinuteHasPassed_thenAStepToComeIsNamed_andCommittedOnceAllHaveWritten() {
    job.passes(MINUTE + DrivenJob.SECOND);
    assertThat(job.persists()).hasSize(2);
    assertThat(ordered()).isGreaterThan(100).isEqualTo(ordered() / 10 * 10);
    written(A, ordered(), "", false);
    assertThat(job.commits()).isEmpty();
    written(B, ordered(), "", false);
    assertThat(job.commits())
        .containsExactly(new ToAgent.CommitCheckpoint(generation(), ordered(), 2));
  }

  @Test
  void givenGroupsThatLastLessThanAMinute_whenAMinuteHasPassedInAll_thenACheckpointIsMade() {
    job.passes(40 * DrivenJob.SECOND);
    regroup(1);
    job.passes(15 * DrivenJob.SECOND);
    assertThat(job.persists()).isEmpty();
    regroup(2);
    job.passes(10 * DrivenJob.SECOND);
    assertThat(job.persists()).hasSize(2);
    regroup(3);
    job.passes(10 * DrivenJob.SECOND);
    assertThat(job.persists()).as("the one before did not arrive").hasSize(4);
    written(A, ordered(), "", false);
    written(B, ordered(), "", false);
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), ordered(), ""));
    regroup(4);
    job.passes(30 * DrivenJob.SECOND);
    assertThat(job.persists()).as("it is not due before a minute").hasSize(4);
  }

  /** The worker of B dies, the next one trains. */
  private void regroup(int next) {
    var ended = generation();
    job.says(B, exited(new WorkerId(B, next - 1), ended));
    job.says(A, new ToMaster.Revoked(A, ended, List.of(new ToMaster.Survivor(FIRST, 100))));
    job.says(B, new ToMaster.Revoked(B, ended, List.of()));
    job.ready(new WorkerId(B, next));
    assertThat(ended.isBefore(generation())).as(job.notes()).isTrue();
    job.trains(100);
  }

  @Test
  void givenANodeThatIsPastTheStep_whenItSaysSo_thenAStepFurtherAheadIsNamed() {
    job.passes(MINUTE + DrivenJob.SECOND);
    long first = ordered();
    job.beats(A, generation(), first + 20);
    written(B, first, "its snapshot is gone", true);
    assertThat(ordered()).isGreaterThan(first + 20);
    written(A, first, "", false);
    written(B, first, "", false);
    assertThat(job.commits()).as("of a step that was given up").isEmpty();
  }

  @Test
  void givenAProblem_whenTold_thenNothingIsCommitted_andTheNextMinuteTriesAgain() {
    job.passes(MINUTE + DrivenJob.SECOND);
    written(A, ordered(), "disk full", false);
    written(B, ordered(), "", false);
    assertThat(job.commits()).isEmpty();
    assertThat(job.notes()).contains("did not arrive: node a: disk full");
    job.passes(MINUTE);
    assertThat(job.persists()).hasSize(4);
  }

  @Test
  void givenADiskThatIsFullForAWhile_whenEachRoundFails_thenItIsToldOnceUntilOneArrives() {
    for (int rounds = 1; rounds <= 4; rounds++) {
      job.passes(MINUTE + DrivenJob.SECOND);
      job.beats(A, generation(), 100 * rounds);
      written(A, ordered(), rounds == 3 ? "" : "disk full: neededBytes=" + rounds, false);
      written(B, ordered(), "", false);
      job.says(A, new ToMaster.CheckpointCommitted(A, generation(), ordered(), ""));
    }
    assertThat(job.notes().split("disk full", -1)).as("round 1 and 4").hasSize(3);
  }

  @Test
  void givenNobodyIsLeft_whenANodeHoldsASnapshot_thenItsMemberReadsAndPassesItOn() {
    var first = generation();
    job.says(A, exited(FIRST, first));
    job.says(B, exited(SECOND, first));
    job.says(A, revokedHolding(A, first, List.of(), List.of(snapshot(90), snapshot(100))));
    job.says(B, revokedHolding(B, first, List.of(), List.of(snapshot(90))));
    var form = newcomers();
    assertThat(form.startStep()).isEqualTo(100);
    assertThat(form.restore()).isEqualTo(new ToAgent.Restore(Medium.MEMORY, first));
    assertThat(form.group().members().get(form.sourceRank()).worker().node()).isEqualTo(A);
    assertThat(form.needState()).containsExactly(0, 1);
  }

  @Test
  void givenSnapshotsThatCannotBeRead_whenTold_thenTheNextGroupTakesStorage_andNobodyIsCharged() {
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), 80, ""));
    givenNobodyIsLeft_whenANodeHoldsASnapshot_thenItsMemberReadsAndPassesItOn();
    var second = generation();
    for (var expected : List.of("90/MEMORY", "90/MEMORY", "80/STORAGE")) {
      var reader = job.latestForm().group().members().get(job.latestForm().sourceRank());
      var node = reader.worker().node();
      job.says(node, new ToMaster.RestoreFailed(node, generation(), node, "damaged"));
      for (var each : List.of(A, B)) {
        var ended = generation();
        var survivor =
            new ToMaster.Survivor(job.latestForm().group().on(each).getFirst().worker(), -1);
        job.says(each, new ToMaster.Revoked(each, ended, List.of(survivor)));
      }
      var form = job.latestForm();
      assertThat(form.startStep() + "/" + form.restore().from())
          .as(job.notes())
          .isEqualTo(expected);
    }
    assertThat(second.isBefore(generation())).isTrue();
    assertThat(job.notes()).contains("cannot read the state of step 100: damaged");
  }

  @Test
  void givenAStateThatDoesNotFit_whenTold_thenTheJobEndsWithoutTryingAnOlderOne() {
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), 80, ""));
    givenNobodyIsLeft_whenANodeHoldsASnapshot_thenItsMemberReadsAndPassesItOn();
    cannotRestore(RestoreProblem.MISMATCH.tagged("tensor=w"));
    assertThat(job.latestForm().startStep()).isEqualTo(100);
    job.passes(20 * MINUTE);
    assertThat(job.result().exitCode()).isEqualTo(ExitCode.DO_NOT_REQUEUE);
    assertThat(job.result().toString())
        .contains("tensor=w", "Undo the change", "`muster checkpoints rewind driven --to 0`");
  }

  @Test
  void givenNoCheckpointCanBeRead_whenTheLastFails_thenTheJobEndsInsteadOfStartingFromStep0() {
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), 70, ""));
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), 80, ""));
    givenNobodyIsLeft_whenANodeHoldsASnapshot_thenItsMemberReadsAndPassesItOn();
    for (long next : List.of(90, 90, 80, 70, 70)) {
      cannotRestore(RestoreProblem.UNREADABLE.tagged("damaged"));
      assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(next);
    }
    job.passes(20 * MINUTE);
    assertThat(job.result().exitCode()).isEqualTo(ExitCode.DO_NOT_REQUEUE);
    assertThat(job.result().toString()).contains("from step 80", "all saved state is kept");
  }

  @Test
  void givenLoadsThatRaise_whenTold_thenEachStateIsTriedTwice_andAtMostThreeStates() {
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), 70, ""));
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), 80, ""));
    givenNobodyIsLeft_whenANodeHoldsASnapshot_thenItsMemberReadsAndPassesItOn();
    for (long next : List.of(100, 90, 90, 80, 80, 80)) {
      cannotRestore(RestoreProblem.RAISED.tagged("KeyError"));
      assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(next);
    }
    job.passes(20 * MINUTE);
    assertThat(job.result().exitCode()).isEqualTo(ExitCode.DO_NOT_REQUEUE);
    assertThat(job.result().toString()).contains("from step 100, because KeyError");
  }

  @Test
  void givenOnlyDamagedSnapshots_whenTheLastFails_thenTheJobEndsInsteadOfStartingFromStep0() {
    givenNobodyIsLeft_whenANodeHoldsASnapshot_thenItsMemberReadsAndPassesItOn();
    for (long next : List.of(90, 90, 90)) {
      cannotRestore(RestoreProblem.UNREADABLE.tagged(RestoreProblem.DAMAGED.tagged("checksum")));
      assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(next);
    }
    job.passes(20 * MINUTE);
    assertThat(job.result().exitCode()).isEqualTo(ExitCode.DO_NOT_REQUEUE);
  }

  @Test
  void givenNewerCheckpointOfTheScript_whenTold_thenTheNextGroupLeavesTheLoadToTheScript() {
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), 80, ""));
    givenNobodyIsLeft_whenANodeHoldsASnapshot_thenItsMemberReadsAndPassesItOn();
    cannotRestore(RestoreProblem.SUPERSEDED.tagged("step 200 is newer"));
    assertThat(job.latestForm().startStep()).isZero();
    assertThat(job.latestForm().restore()).isNull();
  }

  private void cannotRestore(String problem) {
    var form = job.latestForm();
    var node = form.group().members().get(form.sourceRank()).worker().node();
    var ended = generation();
    job.says(node, new ToMaster.RestoreFailed(node, ended, node, problem));
    for (var each : List.of(A, B)) {
      var survivor = new ToMaster.Survivor(form.group().on(each).getFirst().worker(), -1);
      job.says(each, new ToMaster.Revoked(each, ended, List.of(survivor)));
    }
  }

  @Test
  void givenShardedState_whenOneIsLost_thenAllGoBackToTheStepThatAllHaveSaved() {
    job.says(A, workerReady(FIRST, 1, "tokens", true));
    var first = generation();
    job.says(B, exited(SECOND, first));
    job.says(A, revoked(A, first, shard(0, 100), shard(0, 90)));
    job.says(B, revokedHolding(B, first, List.of(), List.of(shard(1, 90))));
    var replacement = new WorkerId(B, 1);
    job.says(B, workerReady(replacement, 1, "tokens", true));
    var form = job.latestForm();
    assertThat(form.startStep()).isEqualTo(90);
    assertThat(form.sourceRank()).isEqualTo(-1);
    assertThat(form.needState()).containsExactly(0, 1);
    assertThat(form.restore()).isEqualTo(new ToAgent.Restore(Medium.MEMORY, first));
  }

  /** Seed 910094 of the random drills with checkpoints. */
  @Test
  void givenAShardOfAnotherLayout_whenItsNextGroupEndsBeforeItWasRestored_thenItIsNoWholeState() {
    var alone =
        new DrivenJob(
            DrivenJob.config(2, 1, 2, savingWithCopies(10, 2, 10 * DrivenJob.SECOND, 0, 3, 0, "")));
    for (var worker : List.of(FIRST, SECOND)) {
      alone.registers(worker.node(), 1);
      alone.says(worker.node(), workerReady(worker, 1, "tokens", true));
    }
    alone.trains(100);
    var both = alone.latestForm().group().generation();
    alone.says(B, exited(SECOND, both));
    alone.says(B, leavingOnSignal(B, "drained"));
    alone.says(A, revoked(A, both, shard(0, 90), shard(1, 90)));
    alone.says(B, revokedHolding(B, both, List.of(), List.of()));
    alone.passes(2 * MINUTE);
    var one = alone.latestForm();
    assertThat(one.group().worldSize() + " from " + one.startStep()).isEqualTo("1 from 90");
    alone.says(A, revoked(A, one.group().generation(), shard(0, 90), shard(1, 90)));
    alone.passes(2 * MINUTE);
    var again = alone.latestForm();
    assertThat(one.group().generation().isBefore(again.group().generation())).isTrue();
    assertThat(again.startStep()).as("what the worker still holds is of rank 0 of 2").isEqualTo(90);
    assertThat(again.needState()).containsExactly(0);
  }

  @Test
  void givenShardedState_whenTheShardOfARankIsOnAnotherNode_thenItsNodeFetchesItFirst() {
    job.says(A, workerReady(FIRST, 1, "tokens", true));
    var first = generation();
    job.says(B, exited(SECOND, first));
    job.says(A, revoked(A, first, shard(0, 90), shard(1, 90)));
    job.says(B, revokedHolding(B, first, List.of(), List.of()));
    final var beforeItWasReady = job.earlyFetches();
    job.says(B, workerReady(new WorkerId(B, 1), 1, "tokens", true));
    assertThat(job.latestForm().startStep()).isEqualTo(90);
    var holder = new ToAgent.Peer(A, DrivenJob.bulk(A));
    var fetch =
        new ToAgent.Fetch(generation(), first, 90, 2, List.of(new ToAgent.ShardAt(1, holder)));
    assertThat(beforeItWasReady).containsExactly(fetch.early());
    assertThat(job.fetches()).containsExactly(fetch);
  }

  /** The holder's answer is awaited by nobody: what it told may be gone since. */
  @Test
  void givenAShardThatCannotBeFetched_whenTold_thenItIsNotLookedForThereAgain() {
    givenShardedState_whenTheShardOfARankIsOnAnotherNode_thenItsNodeFetchesItFirst();
    job.says(B, new ToMaster.RestoreFailed(B, generation(), A, "a does not have it"));
    var ended = generation();
    for (var each : List.of(A, B)) {
      var worker = job.latestForm().group().on(each).getFirst().worker();
      var survivor = new ToMaster.Survivor(worker, -1);
      job.says(each, new ToMaster.Revoked(each, ended, List.of(survivor)));
    }
    assertThat(job.latestForm().startStep()).isZero();
  }

  /** Its word on why was lost with its link; what it answers to a revoke is told again. */
  @Test
  void givenANodeThatLeftByItself_whenItsAnswerComesUnasked_thenTheGroupEndsForAll() {
    givenShardedState_whenTheShardOfARankIsOnAnotherNode_thenItsNodeFetchesItFirst();
    var left = generation();
    for (var each : List.of(B, A)) {
      var worker = job.latestForm().group().on(each).getFirst().worker();
      job.says(each, new ToMaster.Revoked(each, left, List.of(new ToMaster.Survivor(worker, -1))));
    }
    assertThat(job.notes()).contains("generation " + left + " ends: node b left it");
    assertThat(left.isBefore(generation())).isTrue();
    assertThat(job.latestForm().startStep()).isEqualTo(90);
  }

  @Test
  void givenAHostThatRestarted_whenItRegistersWithNothing_thenNothingIsLookedForThere() {
    var first = generation();
    job.says(A, exited(FIRST, first));
    job.says(B, exited(SECOND, first));
    job.says(A, revokedHolding(A, first, List.of(), List.of(snapshot(100))));
    job.registers(A, 2);
    job.says(B, revokedHolding(B, first, List.of(), List.of(snapshot(90))));
    var form = newcomers();
    assertThat(form.startStep()).isEqualTo(90);
  }

  @Test
  void givenAShardThatNobodyHolds_whenFormed_thenStorageOrAStartAfresh() {
    job.says(A, workerReady(FIRST, 1, "tokens", true));
    var first = generation();
    job.says(B, exited(SECOND, first));
    job.says(A, revoked(A, first, shard(0, 90)));
    job.says(B, revokedHolding(B, first, List.of(), List.of()));
    job.says(B, workerReady(new WorkerId(B, 1), 1, "tokens", true));
    assertThat(job.latestForm().startStep()).isZero();
  }

  @Test
  void givenAShardedState_whenTenSecondsHavePassed_thenEachKeepsACopyAndPushesOne() {
    job.says(A, workerReady(FIRST, 1, "tokens", true));
    job.says(A, exited(FIRST, generation()));
    job.says(A, new ToMaster.Revoked(A, generation(), List.of()));
    job.says(B, new ToMaster.Revoked(B, generation(), List.of()));
    job.says(A, workerReady(new WorkerId(A, 1), 1, "tokens", true));
    job.trains(100);
    job.passes(11 * DrivenJob.SECOND);
    var a = new ToAgent.Peer(A, DrivenJob.bulk(A));
    var b = new ToAgent.Peer(B, DrivenJob.bulk(B));
    assertThat(job.copies())
        .extracting(ToAgent.Copy::peers)
        .containsExactlyInAnyOrder(List.of(a, b), List.of(b, a));
    long step = job.copies().getFirst().step();
    job.passes(10 * DrivenJob.SECOND);
    assertThat(job.copies()).as("the first round is under way").hasSize(2);
    for (var node : List.of(A, B)) {
      job.says(
          node, new ToMaster.ShardsWritten(node, generation(), step, Medium.MEMORY, "", false));
    }
    assertThat(job.notes()).contains("step " + step + " of generation 2 has 2 copies");
    assertThat(job.commits()).isEmpty();
    job.passes(10 * DrivenJob.SECOND);
    assertThat(job.copies()).hasSize(4);
    long second = job.copies().getLast().step();
    job.says(A, new ToMaster.ShardsWritten(A, generation(), second, Medium.MEMORY, "gone", true));
    assertThat(job.copies()).hasSize(6);
    assertThat(job.sent(ToAgent.HoldSnapshots.class).stream().distinct())
        .extracting(order -> List.of(order.copied().step(), order.sending()))
        .containsExactly(
            List.of(0L, 0L),
            List.of(0L, step),
            List.of(step, 0L),
            List.of(step, second),
            List.of(step, job.copies().getLast().step()));
  }

  @Test
  void givenTheLastStep_whenRankZeroHasEvaluated_thenTheJobEndsOnceItIsOnStorage() {
    var first = generation();
    for (var worker : List.of(FIRST, SECOND)) {
      job.says(
          worker.node(), new ToMaster.WorkerFinished(worker, first, 1_000, 1.5, "00", List.of()));
    }
    assertThat(job.notes()).doesNotContain("succeeded");
    written(A, 1_000, "", false);
    written(B, 1_000, "", false);
    assertThat(job.commits()).containsExactly(new ToAgent.CommitCheckpoint(first, 1_000, 2));
    job.says(A, new ToMaster.CheckpointCommitted(A, first, 1_000, ""));
    assertThat(job.notes()).contains("succeeded: committed 1000 steps");
  }

  private void bothFinish() {
    for (var worker : List.of(FIRST, SECOND)) {
      job.says(
          worker.node(),
          new ToMaster.WorkerFinished(worker, generation(), 1_000, 1.5, "00", List.of()));
    }
  }

  private void isStored(long step) {
    written(A, step, "", false);
    written(B, step, "", false);
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), step, ""));
  }

  @Test
  void givenSlowStorage_whenTheLastStepTakesHalfAnHour_thenTheJobWaitsAndSucceeds() {
    bothFinish();
    job.passes(30 * MINUTE);
    assertThat(job.shutdowns()).isEmpty();

    isStored(1_000);
    assertThat(job.notes()).contains("succeeded: committed 1000 steps");
  }

  @Test
  void givenSlowStorage_whenAnEarlierCheckpointTookAnHour_thenTheLastStepMayTakeLonger() {
    job.passes(61 * MINUTE);
    isStored(ordered());
    bothFinish();
    job.passes(90 * MINUTE);

    assertThat(job.shutdowns()).isEmpty();
  }

  @Test
  void givenSlowStorage_whenTheLastStepNeverArrives_thenItIsNoSuccess_andMemoryIsKept() {
    bothFinish();
    job.passes(62 * MINUTE);

    assertThat(job.result().exitCode()).isEqualTo(ExitCode.REQUEUE);
    assertThat(job.result().reason()).contains("step 1000 was not written within 60 min");
    assertThat(job.shutdowns()).hasSize(2).allMatch(ToAgent.Shutdown::keepsSnapshots);
    assertThat(job.differentInReplay()).isEmpty();
  }

  /** The disk is full from the last step on; what memory holds is tried again and again. */
  private void lastStepHasNoRoom() {
    var first = generation();
    for (var worker : List.of(FIRST, SECOND)) {
      job.says(
          worker.node(), new ToMaster.WorkerFinished(worker, first, 1_000, 1.5, "00", List.of()));
    }
    written(A, 1_000, "disk full", false);
    assertThat(job.notes()).contains("did not arrive: node a: disk full");
    for (var node : List.of(A, B)) {
      int shard = node.equals(A) ? 0 : 1;
      var held = new ToMaster.Snapshot(first, 1_000, shard, 2);
      job.says(node, revokedHolding(node, first, List.of(), List.of(held)));
      job.says(node, new ToMaster.LastSaved(node, first));
    }
    for (int attempt = 0; attempt < 5; attempt++) {
      assertThat(job.shutDown()).as("attempt %d", attempt).isEmpty();
      job.salvaged(A, "disk full");
      job.salvaged(B, "disk full");
      job.passes(8 * DrivenJob.SECOND);
    }
    for (var worker : List.of(FIRST, SECOND)) {
      job.says(worker.node(), new ToMaster.WorkerExited(worker, first, Exit.code(0), 1_000, 0, ""));
    }
  }

  @Test
  void givenALastStepThatNeverGetsToStorage_whenTheJobEnds_thenItIsNoSuccess_andMemoryIsKept() {
    lastStepHasNoRoom();
    assertThat(job.result().state()).isEqualTo(RunState.FAILED);
    assertThat(job.result().exitCode()).as("requeue").isEqualTo(75);
    assertThat(job.result().reason())
        .contains("committed 1000 steps, but the result is not on storage", "disk full")
        .contains("step 1000 stays in the memory of its hosts");
    assertThat(job.shutdowns()).hasSize(2).allMatch(ToAgent.Shutdown::keepsSnapshots);
  }

  @Test
  void givenALostResult_whenThereIsRoomAndItGoesOn_thenItIsSavedFromMemory() {
    lastStepHasNoRoom();
    var first = generation();
    job.reopened();
    for (var node : List.of(A, B)) {
      var held = new ToMaster.Snapshot(first, 1_000, node.equals(A) ? 0 : 1, 2);
      job.registers(node, 9, held);
      job.says(node, revokedHolding(node, first, List.of(), List.of(held)));
    }
    job.says(A, checkpointsListed(A, List.of(), ""));
    var launched = job.launched();
    var members = launched.subList(launched.size() - 2, launched.size());
    members.forEach(job::ready);
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(1_000);
    var second = generation();
    for (var worker : members) {
      job.says(
          worker.node(), new ToMaster.WorkerFinished(worker, second, 1_000, 1.5, "00", List.of()));
    }
    assertThat(job.notes()).doesNotContain("succeeded");
    written(A, 1_000, "", false);
    written(B, 1_000, "", false);
    job.says(A, new ToMaster.CheckpointCommitted(A, second, 1_000, ""));
    assertThat(job.notes()).contains("succeeded: committed 1000 steps");
  }

  @Test
  void givenAReplicatedState_whenTimePasses_thenNothingIsCopied_asEveryNodeHasIt() {
    job.passes(30 * DrivenJob.SECOND);
    assertThat(job.copies()).isEmpty();
  }

  @Test
  void givenTraining_whenACheckpointIsAskedFor_thenItBeginsAtOnce_andTheAnswerNamesItsStep() {
    var answer = job.checkpointRequested();
    assertThat(job.persists()).hasSize(2);
    assertThat(answer)
        .isEqualTo(
            new JobAction.Answer(
                1,
                true,
                "step "
                    + ordered()
                    + " will be saved to storage, or a later step if a node has"
                    + " already passed it"));
    int orders = job.persists().size();
    assertThat(job.checkpointRequested().text()).isEqualTo(answer.text());
    assertThat(job.persists()).as("the same round serves both requests").hasSize(orders);
    written(A, ordered(), "", false);
    written(B, ordered(), "", false);
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), ordered(), ""));
    assertThat(job.checkpointRequested().accepted()).isTrue();
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenSnapshotsThatAreRare_whenACheckpointIsAskedFor_thenTheMembersSaveTheStepTheyAreAt() {
    job.passes(50 * DrivenJob.SECOND);
    job.beats(A, generation(), 106);
    var answer = job.checkpointRequested().text();
    long step = ordered();
    assertThat(step).as("the next snapshot is step 120").isBetween(107L, 112L);
    assertThat(answer).startsWith("step " + step + " will be saved to storage");
    assertThat(job.saveOrders()).last().isEqualTo(new ToAgent.SaveEvery(generation(), (int) step));
    assertThat(job.checkpointRequested().text()).as("it is on its way").isEqualTo(answer);
    written(A, step, "", true);
    assertThat(ordered()).as("node A was past it").isGreaterThan(step);
    step = ordered();
    assertThat(job.saveOrders().getLast().steps()).isEqualTo(step);
    written(A, step, "", false);
    written(B, step, "", false);
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), step, ""));
    assertThat(job.saveOrders().getLast().steps()).as("as before").isEqualTo(10);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNoTraining_whenACheckpointIsAskedFor_thenTheAnswerSaysWhyNot() {
    job.trains(999);
    assertThat(job.checkpointRequested().text()).contains("the last step is reached first");
    job.says(A, exited(FIRST, generation()));
    assertThat(job.checkpointRequested().text())
        .startsWith("the job is not training: generation 1");
    assertThat(new DrivenJob(1, 1, 1).checkpointRequested())
        .satisfies(refused -> {
          assertThat(refused.accepted()).isFalse();
          assertThat(refused.text()).startsWith("checkpoints are off: ");
        });
    assertThat(job.persists()).isEmpty();
  }

  private ToAgent.Form newcomers() {
    job.ready(new WorkerId(A, 1));
    job.ready(new WorkerId(B, 1));
    return job.latestForm();
  }

  private static ToMaster.WorkerExited exited(WorkerId worker, Generation generation) {
    return new ToMaster.WorkerExited(worker, generation, Exit.signal(9), 100, 0, "");
  }

  private ToMaster.Revoked revoked(NodeId node, Generation generation, Snapshot... snapshots) {
    var survivor = new ToMaster.Survivor(node.equals(A) ? FIRST : SECOND, 105);
    return revokedHolding(node, generation, List.of(survivor), List.of(snapshots));
  }

  private static Snapshot snapshot(long step) {
    return new Snapshot(new Generation(1), step, 0, 1);
  }

  private static Snapshot shard(int shard, long step) {
    return new Snapshot(new Generation(1), step, shard, 2);
  }
}
