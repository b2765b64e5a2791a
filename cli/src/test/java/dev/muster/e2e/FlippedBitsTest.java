package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.muster.protocol.run.Anomaly;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A bit that flips in one replica of a script is found, undone and blamed on its rank. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class FlippedBitsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenScriptThatClampsOnOneRank_whenTheDifferenceRecurs_thenNoRankIsBlamed() {
    muster.environment("PYTHON_EXEC", Torch.quickest());
    var script = Torch.script("clamps_on_one_rank.py").toString();
    var run = muster.run("--elastic", "--spares", "0", "--nproc-per-node", "2", script);

    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output()).contains("rank 0 is undisturbed: True", "rank 1 is undisturbed: True");
    assertThat(run.awaitResult().anomalies())
        .extracting(Anomaly::kind, Anomaly::ranks)
        .containsExactly(
            tuple("replicas-differ", List.of()), tuple("difference-confirmed", List.of()));
  }

  @Test
  void givenTwoReplicas_whenBitsFlipInEach_thenBothAreBlamedAndTheResultIsUndisturbed() {
    muster.environment("PYTHON_EXEC", Torch.quickest());
    var script = Torch.script("flipped_bits.py").toString();
    var run = muster.run("--elastic", "--spares", "0", "--nproc-per-node", "2", script);

    assertThat(run.awaitExit()).isZero();
    assertThat(run.output())
        .contains("rank 0 is undisturbed: True", "rank 1 is undisturbed: True")
        .doesNotContain("in doubt");
    var anomalies = run.awaitResult().anomalies();
    assertThat(anomalies)
        .extracting(Anomaly::kind, Anomaly::ranks)
        .containsExactly(
            tuple("replicas-differ", List.of()),
            tuple("device-wrong", List.of(1)),
            tuple("replicas-differ", List.of()),
            tuple("device-wrong", List.of(0)));
    assertThat(anomalies)
        .allSatisfy(anomaly ->
            assertThat(anomaly.evidence())
                .containsEntry("tensor", "model.0.weight")
                .containsEntry("tensorIndex", "5"));
  }
}
