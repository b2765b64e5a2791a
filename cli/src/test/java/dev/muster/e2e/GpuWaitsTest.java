package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What a step on emulated GPUs costs while nothing fails, in waits that let the GPU idle. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class GpuWaitsTest {
  /** In a step with a snapshot or checksums; the model has 80 parameters. */
  private static final int ADDED_WAITS_MAX = 20;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns counting(String... arguments) {
    var script = arguments[0].equals("loop") ? "gpu_waits_loop.py" : "gpu_waits.py";
    return new FrameworkRuns(muster, script, arguments)
        .onEmulatedGpus()
        .withoutSpares()
        .environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().normalize().toString())
        .environment("WAITS", muster.directory().resolve("waits.log").toString());
  }

  private static int most(FrameworkRuns runs, String launcher, int column) {
    return runs.lines("waits.log").stream()
        .map(line -> line.split(" "))
        .filter(words -> words[0].equals(launcher))
        .mapToInt(words -> Integer.parseInt(words[column]))
        .max()
        .orElseThrow();
  }

  private FrameworkRuns onTwoHosts(String... arguments) {
    return counting(arguments).hosts(2).environment("NCCL_MULTI_RANK_GPU_ENABLE", "1");
  }

  @Test
  void givenLargeReplicas_whenSaving_thenEachGpuCopiesItsStripe() {
    var runs = HostMemoryTest.large(muster).onEmulatedGpus().withoutSpares();
    HostMemoryTest.assertResumesFromStripes(runs.flags(HostMemoryTest.EVERY_FOURTH));
  }

  private static void assertAddedWaits(FrameworkRuns runs, int added) {
    runs.assertSameAsTorchrun(runs.elastic());
    int plain = most(runs, "torchrun", 1);
    assertThat(most(runs, "muster", 1)).isEqualTo(plain + added);
    assertThat(most(runs, "muster", 2)).isPositive().isLessThanOrEqualTo(plain + ADDED_WAITS_MAX);
  }

  @Test
  @Tag("gate")
  void givenAFusedLoopThatReportsItsLoss_whenAStepIsMade_thenNothingWaits() {
    var runs = counting("loop");
    assertAddedWaits(runs, 0);
    assertThat(most(runs, "muster", 1)).isZero();
  }

  @Test
  void givenALoopWithThreeMetrics_whenAStepIsMade_thenEachOfItsRecordsWaitsOnce() {
    assertAddedWaits(counting("loop", "metrics"), 3);
  }

  @ParameterizedTest
  @ValueSource(strings = {"trainer", "fsdp"})
  void givenTrainer_whenAStepIsMade_thenMusterAddsNoWait(String layout) {
    assertAddedWaits(counting(layout), 0);
  }

  @ParameterizedTest
  @CsvSource({"average, 2", "average strided, 2", "norms, 1", "meters, 2"})
  void givenManyTensorsOfTheRanksOwn_whenAStepIsMade_thenTheyShareTheirWaits(
      String state, int added) {
    assertAddedWaits(counting(("trainer " + state).split(" ")), added);
  }

  /** The script adds 40 in each step, so one of the list's chunks or blocks is often complete. */
  @Test
  void givenListOfLossTensors_whenItGrows_thenItsEntriesAreReadTogether() {
    var runs = counting("trainer", "losses");
    runs.assertSameAsTorchrun(runs.elastic());
    int plain = most(runs, "torchrun", 1);
    assertThat(most(runs, "muster", 1)).isLessThanOrEqualTo(plain + 4);
    assertThat(most(runs, "muster", 2)).isLessThanOrEqualTo(plain + 2 * ADDED_WAITS_MAX);
  }

  @Test
  void givenListOfLossTensors_whenOneRankIsKilled_thenItsSuccessorHasTheList() {
    var runs = counting("trainer", "losses", "uncounted");
    runs.assertSameAsTorchrun(runs.elastic("1@step=28"));
    assertThat(runs.processesOf(0)).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"trainer", "lightning", "accelerate"})
  void givenBatchNorms_whenTheFirstRankIsKilled_thenItsSuccessorHasItsStatistics(String framework) {
    var runs = counting(framework, "norms", "uncounted");
    var run = runs.elastic("0@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(2);
  }

  @Test
  void givenTrainerOnTwoHosts_whenAStepIsMade_thenMusterAddsNoWait() {
    assertAddedWaits(onTwoHosts("trainer"), 0);
  }

  @Test
  void givenUnfusedAdamOnTwoHosts_whenAStepIsMade_thenMusterAddsNoWait() {
    assertAddedWaits(onTwoHosts("loop", "unfused"), 0);
  }

  @Test
  void givenAnUpdateThatCannotBeQueuedOnTwoHosts_whenAStepIsMade_thenAllChecksShareOneWait() {
    assertAddedWaits(onTwoHosts("loop", "single"), 1);
  }

  /** Under torchrun, Lightning waits twice for a broadcast that says whether SIGTERM has come. */
  @ParameterizedTest
  @ValueSource(strings = {"fused", "unfused"})
  void givenLightning_whenAStepIsMade_thenItWaitsLess(String optimizer) {
    assertAddedWaits(counting("lightning", optimizer), -2);
  }

  /** A record waits for what was logged, or returned by a manual step, after the update. */
  @ParameterizedTest
  @CsvSource({"metrics, -2", "metrics late, -1", "metrics manual, -1"})
  void givenLightningWithMetrics_whenAStepIsMade_thenItWaitsLess(String logged, int added) {
    assertAddedWaits(counting(("lightning " + logged).split(" ")), added);
  }

  @ParameterizedTest
  @CsvSource({"trainer, 0", "lightning, -2", "accelerate, 0"})
  void givenGradientScaler_whenAStepIsMade_thenItAddsNoWait(String framework, int added) {
    assertAddedWaits(counting(framework, "fp16"), added);
  }

  @Test
  void givenAccelerateWithSumOfLosses_whenAStepIsMade_thenOnlyTheRecordOfTheTailWaits() {
    assertAddedWaits(counting("accelerate", "sum"), 1);
  }

  @Test
  void givenAccelerateWithThreeMetrics_whenAStepIsMade_thenTheyShareTheWaitsOfCommitAndTail() {
    assertAddedWaits(counting("accelerate", "metrics"), 2);
  }

  /** The script first writes through {@code .data} after the backward pass of the kill's step. */
  @ParameterizedTest
  @ValueSource(ints = {1, 2})
  void givenSumThatChangesAfterItWasRead_whenOneRankDiesInTheUpdate_thenItIsExact(int hosts) {
    var arguments = "accelerate sum unseen uncounted".split(" ");
    var runs = hosts == 1 ? counting(arguments) : onTwoHosts(arguments);
    var run = runs.elastic("0@updated=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(2);
    assertThat(runs.processesOf(1)).hasSize(1);
  }

  /** Without snapshots, the recovery relies on the record from before the update. */
  @Test
  void givenMetricsThatWereReadAhead_whenOneRankDiesInTheUpdate_thenTheyAreExact() {
    var runs =
        counting("accelerate", "metrics", "unseen", "uncounted")
            .flags("-Dmuster.checkpoint.memory-every=0");
    var run = runs.elastic("0@updated=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(2);
  }

  @ParameterizedTest
  @CsvSource({"metrics, 1", "noise, 1", "metrics noise, 2"})
  void givenMetricsOrAGenerator_whenOneRankDiesInTheUpdate_thenNoSnapshotIsNeeded(
      String state, int hosts) {
    var arguments = ("accelerate unseen uncounted " + state).split(" ");
    var runs = hosts == 1 ? counting(arguments) : onTwoHosts(arguments);
    var run = runs.flags("-Dmuster.checkpoint.memory-every=8").elastic("0@updated=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(2);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "lightning metrics late fp16",
        "lightning metrics manual",
        "accelerate sum metrics",
        "trainer meters fp16"
      })
  void givenValuesThatAreReadEarlyOrLate_whenOneRankIsKilled_thenTheyAreExact(String arguments) {
    var runs = counting((arguments + " uncounted").split(" "));
    var run = runs.elastic("0@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(2);
    assertThat(runs.processesOf(1)).hasSize(1);
  }

  @Test
  void givenLightningWithBatchNorms_whenAStepIsMade_thenItWaitsNoMore() {
    assertAddedWaits(counting("lightning", "norms"), 0);
  }

  /** The records of the commit and of the tail read the statistics. */
  @Test
  void givenAccelerateWithBatchNorms_whenAStepIsMade_thenNoRecordBeforeTheUpdateWaits() {
    assertAddedWaits(counting("accelerate", "norms"), 2);
  }

  @Test
  void givenTrainer_whenOneRankIsKilled_thenTheOtherStaysAndTheResultIsTorchruns() {
    var runs = counting("trainer", "uncounted");
    var run = runs.elastic("1@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(2);
    assertThat(runs.processesOf(0)).hasSize(1);
    assertThat(runs.processesOf(1)).hasSize(2);
  }

  @Test
  void givenSnapshotsThatTheGpuCopies_whenAllRanksAreLost_thenTheResultIsTorchruns() {
    var runs = counting("trainer").flags("-Dmuster.checkpoint.memory-every=4");
    var run = runs.elastic("*@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(15);
    assertThat(run.output()).doesNotContain("steps wait for them");
  }
}
