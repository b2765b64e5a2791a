package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.Anomaly;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A Java trainer suffers failures that crash nothing. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class JavaSilentFailuresTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenOneFailureOfEachKind_whenTrained_thenAllAreUndoneAndOnRecord() {
    var line =
        "--workers 2 --spares 0 --steps 130 --seed 7 --on-loss-spike skip --max-bad-batches 1";
    var flags = new ArrayList<>(List.of(line.split(" ")));
    flags.addAll(List.of("-Dmuster.checkpoint.memory-every=8", SmallModel.QUICK_JIT));
    flags.addAll(List.of("--managed", "--"));
    flags.addAll(JavaCommand.trainer(UnluckyTrainer.class.getName()));
    var result = muster.run(flags.toArray(String[]::new)).awaitResult();
    assertThat(result.anomalies())
        .extracting(Anomaly::kind, Anomaly::step, Anomaly::ranks)
        .containsExactly(
            tuple(Anomaly.DEVICE_WRONG, (long) UnluckyTrainer.WRONG_GRADIENT, List.of(0)),
            tuple(Anomaly.REPLICAS_DIFFER, 48L, List.of()), // before the next snapshot
            tuple(Anomaly.DEVICE_WRONG, 48L, List.of(1)),
            tuple(Anomaly.UPDATE_SKIPPED, (long) UnluckyTrainer.POISONED_BATCH, List.of()),
            tuple(Anomaly.BATCH_SKIPPED, (long) UnluckyTrainer.BAD_BATCH, List.of(1)));
    assertThat(result.report()).contains("mean: " + UnluckyTrainer.expected(7, 130));
    assertThat(result.exitCode()).isZero();
    assertThat(result.inDoubt()).isEmpty();
    assertThat(result.samples().exactlyOnce()).as("%s", result.samples()).isTrue();
  }
}
