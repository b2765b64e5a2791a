package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Anomaly;
import java.io.IOException;
import java.nio.file.Files;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A script whose batches 70 to 89 are poisoned, and whose batch 110 cannot be loaded. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class PoisonedDataTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenPoisonedAndCorruptData_whenTrainedAndResumed_thenNoCommittedStepHasUsedIt()
      throws IOException {
    var folder = Files.createDirectories(muster.directory().resolve("out"));
    muster.environment("PYTHON_EXEC", Torch.quickest());
    var run =
        muster.run(
            "--elastic",
            "--nproc-per-node=2",
            "--spares=0",
            "--max-restarts=0",
            "--on-loss-spike=back",
            "--max-bad-batches=1",
            Torch.script("poisoned.py").toString(),
            folder.toString());
    assertThat(run.awaitExit()).as(run.story()).isEqualTo(1);
    assertThat(run.awaitResult().anomalies())
        .filteredOn(anomaly -> anomaly.kind().matches("loss-spike|batch-skipped"))
        .extracting(Anomaly::remedy)
        .as(run.story())
        .containsExactly(
            "training rolls back and skips 9 batches after step 69",
            "training rolls back and skips 16 batches after step 69",
            "all ranks skip this batch");
    assertThat(run.output())
        .contains("rank 1 cannot load its batch of step 86: ValueError: the record is corrupt");

    Files.createFile(folder.resolve("resumed"));
    var resumed = muster.command(run.folder(), "run", "--resume", run.folder().root().toString());
    assertThat(resumed.awaitExit()).as(resumed.story()).isZero();
    var kept = IntStream.range(0, 146).filter(batch -> batch < 69 || batch >= 94 && batch != 110);
    assertThat(folder.resolve("used"))
        .hasContent(kept.mapToObj(Integer::toString).collect(Collectors.joining(" ")));
    var result = resumed.awaitResult();
    assertThat(result.finalLoss()).isLessThan(1e-3);
    assertThat(result.samples().exactlyOnce()).isTrue();
    assertThat(result.samples().delivered()).isEqualTo(120 * 32);
  }
}
