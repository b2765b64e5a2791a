package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Anomaly;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Ranks that call different collectives are named with their calls and the script's lines. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class CollectiveMismatchTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenMismatchedCollectives_whenOneRecursAtItsStep_thenEachIsNamedAndTheRunEnds() {
    muster.environment("PYTHON_EXEC", FrameworkRuns.python());
    var run =
        muster.run(
            "--elastic",
            "--nproc-per-node=2",
            "--spares=0",
            "-Dmuster.job.hang.floor=3s",
            Torch.script("mismatch.py").toString());
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isEqualTo(93);
    var found = result.anomalies();
    assertThat(found).extracting(Anomaly::kind).containsOnly(Anomaly.COLLECTIVE_MISMATCH);
    assertThat(found).extracting(Anomaly::step).containsExactly(4L, 10L, 10L);
    assertThat(found.getFirst().ranks()).containsExactly(0);
    assertThat(found.getFirst().text())
        .contains("rank 0 ended after step 3")
        .containsPattern("all_reduce\\(float32\\[9]\\) by the backward pass at \\S*mismatch.py:19");
    assertThat(found.getLast().text())
        .containsPattern("rank 0 called all_reduce\\(float32\\[]\\) at \\S*mismatch.py:22");
    assertThat(run.output()).contains("in step 10 for the second time");
    assertThat(run.events("worker.hung")).isEmpty();
  }
}
