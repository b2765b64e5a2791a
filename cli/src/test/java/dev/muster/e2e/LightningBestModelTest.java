package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Lightning without {@code --elastic} keeps its folder, its metrics and its best model. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class LightningBestModelTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenKillAndStopAfterValidation_whenResumed_thenTheResultIsTorchruns() throws IOException {
    var runs = new FrameworkRuns(muster, "lightning_best_model.py").restartedAsWhole();
    runs.environment("PROBE_AWAITS_SPARE", "").flags("-Dmuster.checkpoint.memory-every=10");
    final var hold = Files.createFile(muster.directory().resolve("hold"));
    final var slow = Files.createFile(muster.directory().resolve("slow"));
    var first = runs.elastic("1@step=15");
    first.awaitProgress("the step of the stop", p -> p.generation() == 2 && p.step() >= 21);
    ProcessTable.signal(first.pid(), "TERM");
    first.awaitEvent("job.ending");
    Files.delete(hold);
    assertThat(first.awaitExit()).as(first.output()).isEqualTo(143);
    assertThat(first.output()).contains(", with a snapshot");
    Files.delete(slow);

    var second = muster.command(first.folder(), "run", "--resume", "" + first.folder().root());

    runs.assertSameAsTorchrun(second);
    assertThat(runs.results().get("result.0")).contains("version_0/checkpoints/epoch=0-step=5");
  }
}
