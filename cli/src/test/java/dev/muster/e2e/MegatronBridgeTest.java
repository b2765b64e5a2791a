package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** On emulated GPUs, Megatron Bridge has the weights of torchrun after every step. */
@Timeout(Await.TEST_SECONDS)
@Tag("trainers")
class MegatronBridgeTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final LargeTrainerRuns runs = new LargeTrainerRuns(muster, MegatronLmTest.LOSS);

  /**
   * Both resumes prefer a snapshot to an older checkpoint of Bridge. They restore the state of a
   * callback, and a pickle that Transformer Engine guards.
   */
  @Test
  void givenOwnCheckpoints_whenKilledAndStopped_thenItHasTheWeightsOfTorchrun() throws Exception {
    var line =
        Torch.script("megatron/pretrain_bridge.py")
            + " train.train_iters=16 checkpoint.save=own checkpoint.load=own"
            + " checkpoint.save_interval=5";
    runs.use("megatron-bridge", Map.of("CUDA_DEVICE_MAX_CONNECTIONS", "1"), line, 2, 16);

    runs.assertKillsAndStopAreExact(LargeTrainerRuns.EVERY_SECOND, 13, 9);

    assertThat(runs.file("own").toFile().list())
        .containsExactlyInAnyOrder(runs.file("torchrun/own").toFile().list());
  }
}
