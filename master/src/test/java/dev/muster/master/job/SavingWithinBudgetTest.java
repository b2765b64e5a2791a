package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.savingLocally;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.checkpoint.FailureRate;
import dev.muster.master.checkpoint.Interval.Cost;
import dev.muster.master.checkpoint.SaveBudget;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpec.Checkpoint;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A script with one rank and a spare, whose steps take two seconds. */
class SavingWithinBudgetTest {
  private static final NodeId NODE = new NodeId("a");
  private static final long STEP_NS = 2 * SECOND;
  private static final long HOUR = 3600 * SECOND;

  private DrivenJob job;
  private long step = 1;

  private void starts(long persistNs) {
    var saving = savingLocally(Checkpoint.AUTO, persistNs, 3, 0, "");
    var spec = DrivenJob.script(1).job().with(saving).resized(1, 1, 1);
    job = new DrivenJob(DrivenJob.config(spec, 1));
    job.registers(NODE, 1);
    job.ready(job.launched().getFirst());
    job.passes(STEP_NS);
    job.trains(step);
  }

  private void trainsUntil(long last) {
    for (; step <= last; step++) {
      for (int beat = 0; beat < 4; beat++) {
        job.beats(NODE, job.latestForm().group().generation(), step);
        job.passes(STEP_NS / 4);
      }
    }
  }

  private int intervalAt(long costNs) {
    var generation = job.latestForm().group().generation();
    job.says(NODE, new ToMaster.SaveCost(NODE, generation, costNs, STEP_NS));
    return job.saveOrders().getLast().steps();
  }

  @Test
  void givenLargeState_whenItsCostIsEstimated_thenOnlyTheFirstSnapshotComesEarly() {
    starts(Checkpoint.AUTO);
    assertThat(intervalAt(SECOND)).as("within two minutes").isEqualTo(32);
    trainsUntil(32);
    assertThat(intervalAt(SECOND)).isEqualTo(256);
    trainsUntil(490);
    assertThat(job.persists()).isEmpty();
    trainsUntil(511);
    assertThat(job.persists()).extracting(ToAgent.Persist::step).containsExactly(512L);
    assertThat(job.notes()).doesNotContain("waiting for step");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenRequestedCheckpoint_whenItsSnapshotIsDropped_thenAnotherIsRequested() {
    starts(Checkpoint.AUTO);
    trainsUntil(6);
    assertThat(intervalAt(SECOND / 10)).isEqualTo(32);
    trainsUntil(63);
    assertThat(job.persists()).extracting(ToAgent.Persist::step).containsExactly(8L, 64L);
  }

  @Test
  void givenOperatorsRequest_whenItsSnapshotIsDropped_thenLaterStepIsSavedSoon() {
    starts(HOUR);
    trainsUntil(6);
    job.checkpointRequested();
    assertThat(intervalAt(SECOND)).isGreaterThanOrEqualTo(32);
    trainsUntil(20);
    assertThat(job.persists()).hasSize(2);
    assertThat(job.persists().getLast().step()).isBetween(8L, 20L);
    assertThat(job.notes()).doesNotContain("still being saved");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenCheckpointsEveryMinute_whenSnapshotsAreExpensive_thenTheUsersIntervalWins() {
    starts(60 * SECOND);
    assertThat(intervalAt(5 * SECOND)).isEqualTo(16);
  }

  @ParameterizedTest
  @CsvSource({
    "0.01, 13, 0, 1",
    "0.01, 15, 0, 2",
    "0.05, 60, 0, 1",
    "0.01, 3000, 0, 256",
    "0.01, 3000, 47, 64", // a failure every half hour
  })
  void givenShardsWithoutReplicas_whenDecided_thenAsOftenAsTheBudgetAllows(
      double overhead, long costMs, int failures, int steps) {
    var cost = new Cost(costMs * 1_000_000, SECOND, STEP_NS);
    var rate = new FailureRate(failures, 0, 24 * HOUR);
    assertThat(SaveBudget.of(overhead, true, false).interval(cost, rate, 1, HOUR).steps())
        .isEqualTo(steps);
  }

  @Test
  void givenSpare_whenTheScriptTurnsOutToRestartAllRanks_thenItEndsAndNoOtherStarts() {
    job = new DrivenJob(DrivenJob.config(DrivenJob.script(1).job().resized(1, 1, 1), 2));
    job.registers(NODE, 1);
    job.registers(new NodeId("b"), 1);
    job.launched().forEach(job::ready);
    job.passes(STEP_NS);
    var group = job.latestForm().group();
    for (var milestone : ToMaster.Milestone.values()) {
      var node = group.worker(0).node();
      job.says(node, new ToMaster.Reached(node, group.generation(), milestone, 0));
    }
    job.passes(STEP_NS);
    assertThat(job.launched()).hasSize(2);
    assertThat(job.killed()).hasSize(1).doesNotContain(group.worker(0));
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenSpareThatStarts_whenMemoryIsShort_thenItEndsAndNoOtherStarts() {
    starts(0);
    trainsUntil(3);
    job.says(NODE, new ToMaster.MemoryShort(NODE, "9 MB are available"));
    job.says(NODE, new ToMaster.MemoryShort(NODE, "8 MB are available"));
    trainsUntil(9);
    assertThat(job.launched()).hasSize(2);
    assertThat(job.killed()).containsExactly(job.launched().getLast());
    assertThat(job.notes()).containsOnlyOnce("gives up its warm spares");
    assertThat(job.differentInReplay()).isEmpty();
  }
}
