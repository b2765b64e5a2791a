package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.nio.file.Files;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** On emulated GPUs, Megatron's {@code pretrain} has the weights of torchrun after every step. */
@Timeout(Await.TEST_SECONDS)
@Tag("trainers")
class MegatronLmTest {
  private static final String NEWEST = "megatron-0.21";
  static final Pattern LOSS =
      Pattern.compile("iteration +(\\d+)/.*?lm loss: (\\d\\.\\d+E[+-]\\d+)");
  private static final Map<String, String> SETUPS =
      Map.of(
          "tp-pp",
          "--tensor-model-parallel-size 2 --pipeline-model-parallel-size 2",
          "zero",
          "--use-distributed-optimizer --bf16 --normalization RMSNorm --swiglu"
              + " --position-embedding-type rope --disable-bias-linear --overlap-grad-reduce"
              + " --overlap-param-gather",
          "experts",
          "--use-distributed-optimizer --num-experts 4 --expert-model-parallel-size 2"
              + " --disable-bias-linear --moe-router-topk 2 --moe-token-dispatcher-type alltoall"
              + " --moe-router-score-function sigmoid --moe-router-enable-expert-bias");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final LargeTrainerRuns runs = new LargeTrainerRuns(muster, LOSS);

  private void use(String libraries, String flags, int worldSize, int steps) throws Exception {
    var tiny = Files.readString(Torch.script("megatron/tiny.args")).strip().replace('\n', ' ');
    var script = Torch.script("megatron/pretrain_tiny.py");
    var line = "%s %s --train-iters %d %s".formatted(script, tiny, steps, flags);
    runs.use(libraries, Map.of("CUDA_DEVICE_MAX_CONNECTIONS", "1"), line, worldSize, steps);
  }

  /** These runs have no checkpoints of Megatron's own. Two of the kills are within a snapshot. */
  @ParameterizedTest
  @RoutineCases(1)
  @CsvSource({"2, zero", "2, experts", "4, tp-pp"})
  void givenTwoHosts_whenKilledTenTimesAndOneIsLostAndStopped_thenItHasTheWeightsOfTorchrun(
      int worldSize, String setup) throws Exception {
    use(NEWEST, SETUPS.get(setup), worldSize, LargeTrainerRuns.STEPS_WITH_LOST_HOST);
    var traps = new String[] {"kill-in-save-8", "kill-in-save-16"};
    for (var trap : traps) {
      Files.createFile(runs.file(trap));
    }

    runs.assertTenKillsLostHostAndStopAreExact("", 4, 6, 10, 12, 14, 18, 20, 22);

    assertThat(traps).allSatisfy(trap -> assertThat(runs.file(trap)).doesNotExist());
  }

  /**
   * Only Megatron's own saves make snapshots here. Megatron without Muster resumes from one of
   * them.
   */
  @ParameterizedTest
  @RoutineCases(2)
  @ValueSource(strings = {"0.17", "0.21"})
  void givenBackgroundSaves_whenKilledAndStopped_thenItAndItsCheckpointsAreThoseOfTorchrun(
      String release) throws Exception {
    var flags = "--use-distributed-optimizer --eval-iters 1 --eval-interval 3";
    use("megatron-" + release, flags + " --save own --load own --save-interval 5", 2, 18);

    runs.assertKillsAndStopAreExact(
        " --elastic --background-saves -Dmuster.checkpoint.memory-every=100", 13, 8);

    assertThat(runs.file("own").toFile().list())
        .containsExactlyInAnyOrder(runs.file("torchrun/own").toFile().list());
    runs.assertTorchrunContinuesAfter(15, " --ckpt-step 15");
  }

  /** The last iteration is a multiple of the interval too, and that exit is the end. */
  @ParameterizedTest
  @RoutineCases(1)
  @ValueSource(strings = {"", " --elastic --spares 0"})
  void givenExitIntervalWithoutSave_whenTheLineIsRepeated_thenItContinuesExactly(String flags)
      throws Exception {
    use(NEWEST, "--use-distributed-optimizer", 1, 6);
    runs.assertPlannedExitIsContinued(flags, 3);
  }

  @Test
  void givenPauseSaveReplacementAndReload_thenItHasTheWeightsOfTorchrun() throws Exception {
    use(NEWEST, "--use-distributed-optimizer", 2, 40);
    runs.assertOperationsAreExact();
  }

  @Test
  void givenTwoHosts_whenOneIsLostAndAnotherJoins_thenItHasTheBatchesOfTorchrun() throws Exception {
    var flags = "--use-distributed-optimizer --hidden-dropout 0 --attention-dropout 0";
    use(NEWEST, flags, 2, LargeTrainerRuns.STEPS_WITH_LOST_HOST);
    runs.assertShrinksAndGrows(1e-4);
  }
}
