package dev.muster.master.job.group;

import static dev.muster.master.job.JobFixtures.savingWithCopies;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.LossRule;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.RunState;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A job whose loss is NaN. */
class LossTest {
  private static final NodeId A = new NodeId("a");
  private static final WorkerId FIRST = new WorkerId(A, 0);

  private DrivenJob job;

  private void trains(LossRule rule) {
    var saves = savingWithCopies(10, 2, 10 * DrivenJob.SECOND, 60 * DrivenJob.SECOND, 3, 0, "");
    job = new DrivenJob(DrivenJob.config(1, 1, 1, saves).with(rule));
    job.registers(A, 1);
    job.ready(FIRST);
    job.trains(100);
    stored(100);
    job.trains(250);
    stored(250);
  }

  private Generation generation() {
    return job.latestForm().group().generation();
  }

  private void stored(long step) {
    job.says(A, new ToMaster.CheckpointCommitted(A, generation(), step, ""));
  }

  private void odd(long step, long since, long steps) {
    job.says(A, new ToMaster.LossNotFinite(FIRST, generation(), step, since, steps, steps, "NaN"));
  }

  private void revoked(long step) {
    var survivor = new ToMaster.Survivor(FIRST, step);
    job.says(A, new ToMaster.Revoked(A, generation(), List.of(survivor)));
  }

  @Test
  void givenNaN_whenTheJobGoesOn_thenItIsToldOnce_andTheLastWordsSayIt() {
    trains(LossRule.GO_ON);
    odd(300, 300, 1);
    odd(301, 300, 2);
    odd(307, 300, 8);
    odd(315, 300, 16);
    assertThat(job.notes()).containsOnlyOnce("the loss is NaN at step 300");
    assertThat(job.notes()).containsOnlyOnce("the loss is NaN in all steps since 300");
    var last = job.latestForm().group().generation();
    job.says(A, new ToMaster.WorkerFinished(FIRST, last, 1_000, 1.5, "00", List.of()));
    job.says(A, new ToMaster.ShardsWritten(A, last, 1_000, Medium.STORAGE, "", false));
    stored(1_000);
    assertThat(job.notes())
        .contains("succeeded: committed 1000 steps; the loss is NaN since step 300");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNaN_whenTheJobIsToStop_thenItFails_withWhatWasSavedBefore() {
    trains(LossRule.STOP);
    odd(300, 300, 1);
    assertThat(job.shutDown()).isEmpty();
    odd(307, 300, 8);
    job.says(A, new ToMaster.WorkerExited(FIRST, generation(), Exit.code(0), 307, 0, ""));
    assertThat(job.result().state()).isEqualTo(RunState.FAILED);
    assertThat(job.result().exitCode()).isEqualTo(1);
    assertThat(job.result().reason()).contains("the loss is NaN since step 300", "is stop");
    assertThat(job.result().checkpointStep()).isEqualTo(250);
  }

  @Test
  void givenNaN_whenTheJobIsToGoBack_thenItGoesOnFromBefore_withOtherData_andThenStops() {
    trains(LossRule.BACK);
    for (int attempt = 1; attempt <= 3; attempt++) {
      stored(305); // worth nothing
      odd(307, 300, 8);
      revoked(310);
      var form = job.latestForm();
      assertThat(generation().number()).as(job.notes()).isEqualTo(attempt + 1);
      assertThat(form.startStep()).as("100 steps before").isEqualTo(100);
      assertThat(form.restore().from()).isEqualTo(Medium.STORAGE);
      assertThat(form.needState()).containsExactly(0);
      assertThat(form.skipped()).hasSize(2).first().isEqualTo(100L);
      assertThat(form.skipped().getLast()).isGreaterThanOrEqualTo(attempt * 207L);
      job.trains(306);
    }
    assertThat(job.notes()).contains("it rolls back", "continues with other data");
    odd(307, 300, 8);
    assertThat(job.notes())
        .contains("failed: the loss is NaN since step 300, after training rolled");
    assertThat(job.shutdowns()).extracting(ToAgent.Shutdown::keepsSnapshots).containsOnly(false);
    assertThat(job.differentInReplay()).isEmpty();
  }

  private void finishes(WorkerId worker, String digest) {
    job.says(A, new ToMaster.WorkerFinished(worker, generation(), 1_000, 1.5, digest, List.of()));
  }

  @Test
  void givenNaNInTheLastSteps_whenRankZeroFinishesBeforeItsGroupEnds_thenTheJobStillGoesBack() {
    trains(LossRule.BACK);
    odd(999, 992, 8);
    finishes(FIRST, "00");
    stored(1_000);
    revoked(1_000);
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(250);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNaNInTheLastSteps_whenAnotherRankHasFinished_thenTheNextGroupRecoversAsAnyOther() {
    final var second = new WorkerId(A, 1);
    var saves = savingWithCopies(10, 2, 10 * DrivenJob.SECOND, 60 * DrivenJob.SECOND, 3, 0, "");
    job = new DrivenJob(DrivenJob.config(2, 2, 0, saves).with(LossRule.BACK));
    job.registers(A, 1);
    job.ready(FIRST);
    job.ready(second);
    job.trains(250);
    stored(250);
    finishes(second, "00");
    odd(1_000, 993, 8);
    var survivors =
        List.of(new ToMaster.Survivor(FIRST, 1_000), new ToMaster.Survivor(second, 1_000));
    job.says(A, new ToMaster.Revoked(A, generation(), survivors));
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(250);
    job.trains(999);
    finishes(FIRST, "01");
    stored(1_000);
    assertThat(job.shutDown()).as("the second rank is awaited").isEmpty();
    finishes(second, "01");
    assertThat(job.notes()).contains("succeeded").doesNotContain("parameters differ");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNaNInTheLastSteps_whenNoGroupCanRedoThem_thenTheJobDoesNotSucceed() {
    trains(LossRule.BACK);
    odd(1_000, 993, 8);
    job.says(A, new ToMaster.WorkerExited(FIRST, generation(), Exit.signal(9), 1_000, 0, ""));
    job.says(A, new ToMaster.Revoked(A, generation(), List.of()));
    job.says(A, new ToMaster.GpusFailed(A, "GPU 0", 0, List.of()));
    for (int seconds = 0; seconds < 7200 && job.result() == null; seconds++) {
      job.beats(A, generation(), 1_000);
      job.passes(DrivenJob.SECOND);
    }
    assertThat(job.result().exitCode()).as(job.notes()).isEqualTo(75);
  }

  @Test
  void givenNothingFromBefore_whenTheJobIsToGoBack_thenItStops() {
    trains(LossRule.BACK);
    odd(90, 80, 8);
    assertThat(job.notes()).contains("no earlier saved state is left to roll back to");
  }
}
