package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.muster.protocol.run.Anomaly;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Gradients that are wrong before their reduction are found, blamed and undone. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class WrongGradientsTest {
  /** Three ranks add in an order that a recovery changes, so the last bits may differ. */
  private static final double ROUNDING = 2e-6;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenFlipPoisonAndBias_whenTraining_thenEachIsBlamedAndTheResultIsUndisturbed()
      throws IOException {
    muster.environment("PYTHON_EXEC", Torch.quickest());
    var run =
        muster.run(
            "--elastic",
            "--spares",
            "0",
            "--nproc-per-node",
            "3",
            "-Dmuster.checks.recompute-every=10",
            "-Dmuster.checkpoint.memory-every=10",
            Torch.script("wrong_gradients.py").toString(),
            muster.directory().toString());

    assertThat(run.awaitExit()).isZero();
    var result = run.awaitResult();
    assertThat(result.anomalies())
        .extracting(Anomaly::kind, Anomaly::step, Anomaly::ranks)
        .containsExactly(
            tuple(Anomaly.STEP_SUSPECT, 12L, List.of()),
            tuple(Anomaly.DEVICE_WRONG, 12L, List.of(1)),
            tuple(Anomaly.STEP_SUSPECT, 17L, List.of()),
            tuple(Anomaly.STEP_CONFIRMED, 17L, List.of(0)),
            tuple(Anomaly.DEVICE_WRONG, 40L, List.of(2)));
    assertThat(result.inDoubt()).isEmpty();
    var distance = Files.readString(muster.directory().resolve("distance-0"));
    assertThat(Double.parseDouble(distance)).isLessThan(ROUNDING);
  }
}
