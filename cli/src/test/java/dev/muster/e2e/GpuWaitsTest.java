package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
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
@Tag("waits")
class GpuWaitsTest {
  /** The waits that a snapshot or checksums add to a step; the model has 80 parameters. */
  private static final int ADDED_WAITS_MAX = 20;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns counting(String... arguments) {
    return onOneHost(muster, arguments);
  }

  static FrameworkRuns onOneHost(MusterRuns muster, String... arguments) {
    var script = arguments[0].equals("loop") ? "gpu_waits_loop.py" : "gpu_waits.py";
    return new FrameworkRuns(muster, script, arguments)
        .importing(arguments[0].equals("fsdp") ? "transformers" : "torch")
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

  static FrameworkRuns onTwoHosts(MusterRuns muster, String... arguments) {
    return onOneHost(muster, arguments).hosts(2).environment("NCCL_MULTI_RANK_GPU_ENABLE", "1");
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
  @RoutineCases(1)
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
  void givenTrainerOnTwoHosts_whenAStepIsMade_thenMusterAddsNoWait() {
    assertAddedWaits(onTwoHosts(muster, "trainer"), 0);
  }

  @ParameterizedTest
  @RoutineCases(1)
  @ValueSource(strings = {"unfused", "single"})
  void givenAnUpdateThatCannotBeQueuedOnTwoHosts_whenAStepIsMade_thenAllChecksShareOneWait(
      String optimizer) {
    assertAddedWaits(onTwoHosts(muster, "loop", optimizer), 1);
  }

  /** Under torchrun, Lightning waits twice for a broadcast that says whether SIGTERM has come. */
  @ParameterizedTest
  @RoutineCases(1)
  @CsvSource({"fused, -2", "unfused, -1"})
  void givenLightning_whenAStepIsMade_thenItWaitsLess(String optimizer, int added) {
    assertAddedWaits(counting("lightning", optimizer), added);
  }

  /** A record waits for what was logged, or returned by a manual step, after the update. */
  @ParameterizedTest
  @RoutineCases(2)
  @CsvSource({"metrics, -2", "metrics late, -1", "metrics manual, -1"})
  void givenLightningWithMetrics_whenAStepIsMade_thenItWaitsLess(String logged, int added) {
    assertAddedWaits(counting(("lightning " + logged).split(" ")), added);
  }

  @ParameterizedTest
  @RoutineCases(3)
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

  @Test
  void givenLightningWithBatchNorms_whenAStepIsMade_thenItWaitsNoMore() {
    assertAddedWaits(counting("lightning", "norms"), 0);
  }

  /** The records of the commit and of the tail read the statistics. */
  @Test
  void givenAccelerateWithBatchNorms_whenAStepIsMade_thenNoRecordBeforeTheUpdateWaits() {
    assertAddedWaits(counting("accelerate", "norms"), 2);
  }
}
