package dev.muster.master.job.end;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.leavingOnSignal;
import static dev.muster.master.job.JobFixtures.revokedHolding;
import static dev.muster.master.job.JobFixtures.savingWithCopies;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Snapshot;
import dev.muster.protocol.message.ToMaster.Survivor;
import dev.muster.protocol.run.RunState;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Two workers on two nodes at step 107, snapshots every 10 steps, a checkpoint every hour; then a
 * stop is requested.
 */
class GracefulStopTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final WorkerId FIRST = new WorkerId(A, 0);
  private static final WorkerId OTHER = new WorkerId(B, 0);
  private static final Generation ONE = new Generation(1);

  private final DrivenJob job =
      new DrivenJob(
          DrivenJob.config(
              2, 2, 2, savingWithCopies(10, 2, 3600 * SECOND, 3600 * SECOND, 3, 0, "")));

  @BeforeEach
  void trainGroup() {
    job.registers(A, 1);
    job.registers(B, 1);
    job.ready(FIRST);
    job.ready(OTHER);
    job.trains(107);
  }

  @AfterEach
  void replayDecidesTheSame() {
    assertThat(job.differentInReplay()).isEmpty();
  }

  private void halted(NodeId node, long begun, long applied) {
    job.says(node, new ToMaster.Halted(node, ONE, begun, applied, begun, false));
  }

  /** The node has saved its member's state. */
  private void saved(NodeId node, WorkerId worker, long step, int shard) {
    var survivors = List.of(new Survivor(worker, step));
    var snapshots = List.of(new Snapshot(ONE, 100, shard, 2), new Snapshot(ONE, step, shard, 2));
    job.says(node, revokedHolding(node, ONE, survivors, snapshots));
    job.says(node, new ToMaster.LastSaved(node, ONE));
  }

  private void bothSaved(long step) {
    saved(A, FIRST, step, 0);
    saved(B, OTHER, step, 1);
  }

  private void stored(long step) {
    job.salvaged(A, "");
    job.salvaged(B, "");
    job.says(A, new ToMaster.CheckpointCommitted(A, ONE, step, ""));
  }

  private void workersEnd() {
    job.says(A, new ToMaster.WorkerExited(FIRST, ONE, Exit.code(0), 108, 0, ""));
    job.says(B, new ToMaster.WorkerExited(OTHER, ONE, Exit.code(0), 108, 0, ""));
  }

  @Test
  void givenAStepInFlight_whenAskedToStop_thenAllEndIt_andItIsOnStorageBeforeTheEnd() {
    job.stopRequested();
    assertThat(job.halted()).containsExactly(A, B);
    halted(A, 108, 107);
    halted(B, 108, 108);
    assertThat(job.revoked(A)).as("one has begun step 108 and not ended it").isNull();
    halted(A, 108, 108);
    assertThat(List.of(job.revoked(A), job.revoked(B))).containsExactly(ONE, ONE);
    bothSaved(108);
    assertThat(job.salvages()).extracting(ToAgent.Salvage::step).containsExactly(108L, 108L);
    assertThat(job.shutDown()).isEmpty();
    stored(108);
    assertThat(job.shutDown()).containsExactly(A, B);
    workersEnd();
    assertThat(job.result().state()).isEqualTo(RunState.CANCELLED);
    assertThat(job.notes()).contains("stopped: ").doesNotContain("cancelled");
    assertThat(job.result().steps()).isEqualTo(108);
    assertThat(job.result().checkpointStep()).isEqualTo(108);
  }

  @Test
  void givenAMasterThatIsLostWhileItSaves_whenTheJobIsReopened_thenTheOldEndIsOver() {
    job.stopRequested();
    halted(A, 107, 107);
    halted(B, 107, 107);
    bothSaved(107);
    assertThat(job.salvages()).hasSize(2);
    job.reopened();
    job.registers(A, 1);
    job.registers(B, 1);
    stored(107);
    assertThat(job.shutDown()).as(job.notes()).isEmpty();
    assertThat(job.notes()).doesNotContain("stopped: ", "master restarted");
  }

  @Test
  void givenAStepThatOneHasNotBegun_whenAskedToStop_thenNobodyWaitsForIt() {
    job.stopRequested();
    halted(A, 108, 107);
    halted(B, 107, 107);
    assertThat(job.revoked(A)).isEqualTo(ONE);
  }

  @Test
  void givenAStepThatDoesNotEnd_whenAskedToStop_thenItIsGivenUp() {
    job.stopRequested();
    halted(A, 108, 107);
    halted(B, 108, 107);
    job.passes(4 * SECOND);
    assertThat(job.revoked(A)).isNull();
    job.passes(SECOND);
    assertThat(job.revoked(A)).as(job.notes()).isEqualTo(ONE);
  }

  @Test
  void givenAMemberThatDies_whenItsGroupWasToHalt_thenWhatIsLeftIsSaved() {
    job.stopRequested();
    job.says(A, new ToMaster.WorkerExited(FIRST, ONE, Exit.signal(15), 107, 0, ""));
    job.says(A, revokedHolding(A, ONE, List.of(), List.of(new Snapshot(ONE, 100, 0, 2))));
    job.says(A, new ToMaster.LastSaved(A, ONE));
    saved(B, OTHER, 107, 1);
    job.salvaged(B, "");
    assertThat(job.commits()).containsExactly(new ToAgent.CommitCheckpoint(ONE, 107, 2));
  }

  @Test
  void givenSeveralThatAskAtOnce_whenTheRunSaves_thenTheyAreOneRequest_andALaterOneEndsIt() {
    job.stopRequested();
    job.says(A, leavingOnSignal(A, "signal SIGTERM"));
    job.says(B, leavingOnSignal(B, "signal SIGTERM"));
    job.stopRequested();
    job.passes(SECOND);
    job.stopRequested();
    assertThat(job.shutDown()).isEmpty();
    job.passes(2 * SECOND);
    job.stopRequested();
    assertThat(job.shutDown()).as(job.notes()).containsExactly(A, B);
  }

  @Test
  void givenStorageThatHangs_whenTheTimeIsOver_thenWorkersStillHaveTheirs() {
    job.stopRequested();
    halted(A, 107, 107);
    halted(B, 107, 107);
    bothSaved(107);
    job.passes(18 * SECOND);
    assertThat(job.shutDown()).isEmpty();
    job.passes(SECOND);
    assertThat(job.shutDown()).containsExactly(A, B);
    assertThat(job.graceNs()).isEqualTo(SECOND);
    job.passes(4 * SECOND);
    assertThat(job.result()).as("after 25 s at the latest").isNotNull();
  }
}
