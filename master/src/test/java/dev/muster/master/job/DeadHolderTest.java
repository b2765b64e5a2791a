package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.workerReport;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Two ranks on two nodes, of which one is declared dead while its lease of 15 s still runs. */
class DeadHolderTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final NodeId C = new NodeId("c");
  private static final long STEPS = 20;

  private final DrivenJob job = new DrivenJob(2, 2, 3).withSlots(1);
  private Group first;

  private void trainsFor(long ns) {
    List.of(A, B).forEach(node -> job.registers(node, 1));
    job.launched().forEach(job::ready);
    job.passes(2 * SECOND);
    job.trains(0);
    first = job.latestForm().group();
    job.passes(ns);
    first.nodes().forEach(node -> job.beats(node, first.generation(), STEPS));
  }

  private WorkerId workerOn(NodeId node) {
    return first.on(node).getFirst().worker();
  }

  private void replacementsAreReady() {
    job.registers(C, 1);
    job.passes(5 * SECOND); // the node is declared dead
    job.launched().stream().filter(w -> !first.contains(w)).forEach(job::ready);
    job.passes(SECOND / 2);
  }

  private void survivorIsInDoubt() {
    trainsFor(600 * SECOND);
    job.loses(B);
    job.passes(2 * SECOND);
    var survivor = List.of(new ToMaster.Survivor(workerOn(A), STEPS));
    job.says(A, new ToMaster.Revoked(A, first.generation(), survivor, List.of(), true));
    replacementsAreReady();
  }

  private void otherRankIsKilled(long trainedNs) {
    trainsFor(trainedNs);
    otherRankIsKilled();
  }

  private void otherRankIsKilled() {
    job.loses(B);
    job.says(
        A,
        new ToMaster.WorkerExited(workerOn(A), first.generation(), Exit.signal(9), STEPS, 0, ""));
    job.says(A, new ToMaster.Revoked(A, first.generation(), List.of()));
    replacementsAreReady();
  }

  @Test
  void givenOnlyOneStepInDoubt_whenTheReplacementIsReady_thenNoLeaseIsWaitedFor() {
    survivorIsInDoubt();
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(job.latestForm().startStep()).isEqualTo(STEPS);
  }

  @Test
  void givenStepThatWasGivenUp_whenItsHolderComesBack_thenTheHolderIsKilled() {
    survivorIsInDoubt();
    job.registers(B, 1, workerReport(workerOn(B), 1, true, Generation.NONE, STEPS + 1));
    assertThat(job.killed()).as(job.notes()).containsExactly(workerOn(B));
  }

  @Test
  void givenStepsOfEightSecondsAtStake_whenOthersAreReady_thenTheyWaitThatLong() {
    otherRankIsKilled(8 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
    assertThat(job.notes()).endsWith("for as long as its steps would take to redo");
    job.passes(5 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
  }

  @Test
  void givenShortStepsAfterALongPause_whenOthersAreReady_thenThePauseDoesNotLengthenTheWait() {
    trainsFor(600 * SECOND);
    job.says(A, new ToMaster.SaveCost(A, first.generation(), 1, SECOND / 20));
    otherRankIsKilled();
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
  }

  @Test
  void givenASurvivorThatWasCutShortAfterItsUpdate_whenOthersAreReady_thenNoLeaseIsWaitedFor() {
    trainsFor(2 * SECOND);
    job.loses(B);
    job.passes(2 * SECOND);
    var survivor = List.of(new ToMaster.Survivor(workerOn(A), -1));
    job.says(A, new ToMaster.Revoked(A, first.generation(), survivor));
    replacementsAreReady();
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
  }

  @Test
  void givenStepsOfTenMinutesAtStake_whenOthersAreReady_thenTheyWaitForTheLease() {
    otherRankIsKilled(600 * SECOND);
    job.passes(8 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
    job.passes(3 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(job.notes()).doesNotContain("is not waited for");
  }
}
