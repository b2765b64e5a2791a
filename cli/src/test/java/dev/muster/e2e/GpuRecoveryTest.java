package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.protocol.run.Result;
import dev.muster.suite.RoutineCases;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Recovery in place with PyTorch's CUDA build and its NCCL backend, on emulated GPUs. After every
 * run each rank must have the parameters that the CPU computes without any failure, and only the
 * ranks that had a mishap may have ended.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class GpuRecoveryTest {
  /**
   * This limit is no claim of speed: it is less than the minute for which PyTorch's watchdog can
   * sleep.
   */
  private static final double WITHOUT_WATCHDOG_MS = 45_000;

  /** Working directory and cache of all runs, so that preload records the imports once. */
  @TempDir static Path shared;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private GpuMishaps gpus;

  @BeforeEach
  void needsTheEmulator() {
    gpus = new GpuMishaps(muster, EmulatedGpus.environment(), shared);
  }

  private static void assertNoWaitForTheWatchdog(Result result) {
    assertThat(result.recoveries()).isNotEmpty().allMatch(r -> r.totalMs() < WITHOUT_WATCHDOG_MS);
  }

  /** The undisturbed run also records the imports for the second run. */
  @Test
  @Tag("gate")
  void givenForkedRanks_whenEachIsKilledInTurn_thenTheOtherKeepsItsProcess() {
    gpus.assertDeaths(gpus.train(2, ""), 0);
    var run = gpus.train(2, "--steps 40", "--fail", "rank=1@step=15", "--fail", "rank=0@step=30");
    gpus.assertDeaths(run, 2);
    assertNoWaitForTheWatchdog(run.awaitResult());
    assertThat(GpuMishaps.lines(run, "RESULT "))
        .allMatch(line -> line.endsWith("the rank was forked"));
  }

  @Test
  void givenADeathInSetUpAndTwoHangs_whenRankZeroWaitsForThem_thenItIsSpared() {
    var options = "--steps 30 --death-in-set-up --hang 10 --hang-at-item 20";
    var run = gpus.train(2, options, "-Dmuster.job.hang.floor=4s");
    gpus.assertDeaths(run, 3, "death-in-set-up", "hang", "hang-at-item");
    assertThat(run.events("worker.hung"))
        .extracting(hung -> hung.fields().get("rank"))
        .containsExactly(1, 1);
  }

  @Test
  void givenASlowBackwardPassAHangInOneAndAStuckKernel_whenAllSeemToWait_thenRankZeroIsSpared() {
    var options = "--steps 40 --hang-in-backward 10 --stuck-kernel 24 --slow-backward 38";
    var run = gpus.train(2, options + " --pause 0.1", "-Dmuster.job.hang.floor=4s");
    gpus.assertDeaths(run, 2, "slow-backward", "hang-in-backward", "stuck-kernel");
    assertThat(run.output())
        .containsPattern("(?s)rank 1 [^\n]*hangs in step 11.*rank 1 [^\n]*hangs in step 25")
        .containsOnlyOnce(": all ranks have waited"); // the summary repeats it as a cause
    assertThat(run.events("worker.hung")).hasSize(2);
  }

  /** A rank's own abort has then destroyed the group. */
  @Test
  void givenARankWithoutMemory_whenItLeavesItsGroupFirst_thenNoProcessEnds() {
    gpus.assertDeaths(
        gpus.train(2, "--out-of-memory 6", "--elastic-batch", "16:4,8"), 0, "out-of-memory");
  }

  @Test
  void givenASourceThatDiesWhileItSends_whenTheTransferIsAborted_thenNothingOfItCounts() {
    muster.environment("GPU_EMULATOR_ABORT_MS", "500");
    var run = gpus.train(2, "--steps 40 --source-dies 10", "--fail", "rank=1@step=20");
    gpus.assertDeaths(run, 2, "source-dies");
  }

  @Test
  void givenALossThatTheWatchdogSeesFirst_whenTheGroupIsLeft_thenNoRankWaitsForItsSleep() {
    muster.environment("GPU_EMULATOR_PEER_LOSS", "error");
    var run = gpus.train(2, "--connection-ends 6");
    gpus.assertDeaths(run, 1, "connection-ends");
    assertNoWaitForTheWatchdog(run.awaitResult());
  }

  @Test
  void givenAWatchdogThatDoesNotSleep_whenItSeesALossFirst_thenNoAbortedAllReduceIsApplied() {
    muster.environment("GPU_EMULATOR_PEER_LOSS", "error");
    muster.environment("TORCH_NCCL_WAIT_TIMEOUT_DUMP_MILSEC", "10");
    gpus.assertDeaths(gpus.train(2, "--connection-ends 6"), 1, "connection-ends");
  }

  /**
   * The watchdog would leave a key in the store that ends each process that reads it, by default
   * after 8 minutes. The steps are slow because the key is only read while no collective ends.
   */
  @Test
  void givenALossThatTheWatchdogSeesFirst_whenTrainingResumes_thenNoRankGetsItsDumpSignal()
      throws IOException {
    muster.environment("GPU_EMULATOR_PEER_LOSS", "error");
    muster.environment("TORCH_NCCL_HEARTBEAT_TIMEOUT_SEC", "3");
    muster.environment("TORCH_NCCL_WAIT_TIMEOUT_DUMP_MILSEC", "500");
    var run = gpus.train(2, "--steps 11 --pause 1 --connection-ends 3");
    gpus.assertDeaths(run, 1, "connection-ends");
    try (var files = Files.walk(muster.directory())) {
      for (var file : files.filter(Files::isRegularFile).toList()) {
        assertThat(Files.readString(file, StandardCharsets.ISO_8859_1))
            .doesNotContainIgnoringCase("observed flight recorder dump signal");
      }
    }
  }

  @Test
  void givenARestoredSurvivor_whenItTrains_thenItNeedsNoMoreDeviceMemoryThanTheNewRank() {
    var run = gpus.train(2, "--width 1024 --layers 16 --steps 6", "--fail", "rank=1@step=3");
    gpus.assertDeaths(run, 1);
    var bytesPerParameter =
        Pattern.compile("MEMORY training in generation 2: ([0-9.]+)")
            .matcher(run.output())
            .results()
            .map(found -> Double.valueOf(found.group(1)))
            .toList();
    assertThat(bytesPerParameter).as(run.output()).hasSize(2);
    assertThat(bytesPerParameter.getFirst()).isCloseTo(bytesPerParameter.getLast(), within(1.0));
  }

  @Test
  void givenAShardedModelThatFillsTwoThirdsOfTheDevice_whenItIsRestored_thenItFits() {
    muster.environment("GPU_EMULATOR_MIB", "1000");
    var run =
        gpus.train(2, "--sharded --width 1024 --layers 32 --steps 4", "--fail", "rank=1@step=3");
    gpus.assertDeaths(run, 1);
    assertThat(run.output()).doesNotContain("OutOfMemoryError");
  }

  @Test
  void givenShardedModel_whenRankIsKilled_thenTheOtherStaysAndLoadsTheSnapshot() {
    var often = "-Dmuster.checkpoint.memory-every=4";
    var run =
        gpus.train(2, "--sharded --no-replicas --steps 20", often, "--fail", "rank=1@step=11");
    gpus.assertDeaths(run, 1);
    assertThat(run.awaitResult().recoveries().getFirst().stepsRedone()).isBetween(0L, 7L);
  }

  /** Both agents take their first GPU, which is the same one here. */
  @Test
  void givenTwoHosts_whenRanksDieAtAnyMoment_thenNoOtherDoes() {
    muster.environment("NCCL_MULTI_RANK_GPU_ENABLE", "1");
    var run = gpus.train(2, "--steps 45 --random-deaths 3", "--nnodes", "2", "--apart");
    gpus.assertDeaths(run, 3, "random-2");
  }

  /**
   * A fused update is skipped, and any other is held back, after an abort, a wrong gradient and
   * both spikes. The first spike is replayed; at the second spike the host lets the update through.
   */
  @ParameterizedTest
  @RoutineCases({1, 4})
  @CsvSource({
    "--fused, --nnodes 1",
    "--fused, --nnodes 2 --apart",
    "--layers 6, --nnodes 1",
    "--layers 6, --nnodes 2 --apart"
  })
  void givenAnUpdate_whenItsGradientsAreInvalid_thenTheSurvivorKeepsItsState(
      String update, String flags) {
    muster.environment("NCCL_MULTI_RANK_GPU_ENABLE", "1");
    var options =
        update
            + " --mirrored --steps 32 --death-in-reduction 3 --death-before-update 6"
            + " --spikes 17 18 --wrong-gradient 28";
    var run = gpus.train(2, options, flags.split(" "));
    gpus.assertDeaths(run, 2, "death-in-reduction", "death-before-update", "wrong-gradient");
    assertThat(run.awaitResult().recoveries())
        .allMatch(each -> each.stepsRedone() >= 0 && each.stepsRedone() <= 1);
  }

  /** A mesh and its sends have communicators of their own. */
  @ParameterizedTest
  @RoutineCases({1, 3})
  @ValueSource(strings = {"--steps 100", "--steps 60 --sharded", "--steps 60 --sharded --fused"})
  void givenThreeRanks_whenOneDiesSixTimesAtAnyMoment_thenNoOtherDoes(String options) {
    var run =
        gpus.train(3, options + " --random-deaths 6", "-Dmuster.job.max-kills-without-progress=0");
    gpus.assertDeaths(run, 6, "random-5");
  }
}
