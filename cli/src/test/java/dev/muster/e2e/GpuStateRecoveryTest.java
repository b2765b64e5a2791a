package dev.muster.e2e;

import static dev.muster.e2e.GpuWaitsTest.onOneHost;
import static dev.muster.e2e.GpuWaitsTest.onTwoHosts;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** State that is recorded without a wait for the emulated GPU is exact after a recovery. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class GpuStateRecoveryTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenLargeReplicas_whenSaving_thenEachGpuCopiesItsStripe() {
    var runs = HostMemoryTest.large(muster).onEmulatedGpus().withoutSpares();
    HostMemoryTest.assertResumesFromStripes(runs.flags(HostMemoryTest.EVERY_FOURTH));
  }

  @Test
  void givenListOfLossTensors_whenOneRankIsKilled_thenItsSuccessorHasTheList() {
    var runs = onOneHost(muster, "trainer", "losses", "uncounted");
    runs.assertSameAsTorchrun(runs.elastic("1@step=28"));
    assertThat(runs.processesOf(0)).hasSize(1);
  }

  @ParameterizedTest
  @RoutineCases(1)
  @ValueSource(strings = {"trainer", "lightning", "accelerate"})
  void givenBatchNorms_whenTheFirstRankIsKilled_thenItsSuccessorHasItsStatistics(String framework) {
    var runs = onOneHost(muster, framework, "norms", "uncounted");
    var run = runs.elastic("0@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone())
        .isBetween(0L, 1L);
  }

  /** The script first writes through {@code .data} after the backward pass of the kill's step. */
  @ParameterizedTest
  @RoutineCases(2)
  @ValueSource(ints = {1, 2})
  void givenSumThatChangesAfterItWasRead_whenOneRankDiesInTheUpdate_thenItIsExact(int hosts) {
    var arguments = "accelerate sum unseen uncounted".split(" ");
    var runs = hosts == 1 ? onOneHost(muster, arguments) : onTwoHosts(muster, arguments);
    var run = runs.elastic("0@updated=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone())
        .isBetween(0L, 1L);
    assertThat(runs.processesOf(1)).hasSize(1);
  }

  /** Without snapshots, the recovery relies on the record from before the update. */
  @Test
  void givenMetricsThatWereReadAhead_whenOneRankDiesInTheUpdate_thenTheyAreExact() {
    var runs =
        onOneHost(muster, "accelerate", "metrics", "unseen", "uncounted")
            .flags("-Dmuster.checkpoint.memory-every=0");
    var run = runs.elastic("0@updated=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone())
        .isBetween(0L, 1L);
  }

  @ParameterizedTest
  @RoutineCases(3)
  @CsvSource({"metrics, 1", "noise, 1", "metrics noise, 2"})
  void givenMetricsOrAGenerator_whenOneRankDiesInTheUpdate_thenNoSnapshotIsNeeded(
      String state, int hosts) {
    var arguments = ("accelerate unseen uncounted " + state).split(" ");
    var runs = hosts == 1 ? onOneHost(muster, arguments) : onTwoHosts(muster, arguments);
    var run = runs.flags("-Dmuster.checkpoint.memory-every=8").elastic("0@updated=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone())
        .isBetween(0L, 1L);
  }

  @ParameterizedTest
  @RoutineCases({1, 3})
  @ValueSource(
      strings = {
        "lightning metrics late fp16",
        "lightning metrics manual",
        "accelerate sum metrics",
        "trainer meters fp16"
      })
  void givenValuesThatAreReadEarlyOrLate_whenOneRankIsKilled_thenTheyAreExact(String arguments) {
    var runs = onOneHost(muster, (arguments + " uncounted").split(" "));
    var run = runs.elastic("0@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone())
        .isBetween(0L, 1L);
    assertThat(runs.processesOf(1)).hasSize(1);
  }

  @Test
  void givenTrainer_whenOneRankIsKilled_thenTheOtherStaysAndTheResultIsTorchruns() {
    var runs = onOneHost(muster, "trainer", "uncounted");
    var run = runs.elastic("1@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone())
        .isBetween(0L, 1L);
    assertThat(runs.processesOf(0)).hasSize(1);
    assertThat(runs.processesOf(1)).hasSize(2);
  }

  @Test
  void givenSnapshotsThatTheGpuCopies_whenAllRanksAreLost_thenTheResultIsTorchruns() {
    var runs = onOneHost(muster, "trainer").flags("-Dmuster.checkpoint.memory-every=4");
    var run = runs.elastic("*@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone())
        .isBetween(0L, 14L);
    assertThat(run.output()).doesNotContain("steps wait for them");
  }
}
