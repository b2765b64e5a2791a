package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A loop on Colossal-AI's Booster resumes from memory, on the newest PyTorch that it accepts. */
@Tag("versions")
@Timeout(Await.TEST_SECONDS)
class ColossalAiTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @ParameterizedTest
  @ValueSource(strings = {"zero1", "zero2", "gemini", "gemini_offloaded", "gemini_without_masters"})
  void givenBooster_whenRanksDie_thenItResumesFromMemoryAndEndsAsUnderTorchrun(String setUp) {
    var runs = new FrameworkRuns(muster, "boosted.py", setUp).realTorchrun().restartedAsWhole();
    EmulatedGpus.environment("colossalai").forEach(runs::environment);
    runs.environment(
            "PYTHONPATH", FrameworkRuns.SCRIPTS + ":" + Path.of("../python").toAbsolutePath())
        .withoutSpares()
        .flags("-Dmuster.checkpoint.memory-every=4");

    var run = runs.elastic("1@step=11", "0@step=15");

    runs.assertSucceeded(run, 2);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output())
        .contains("resumed from the snapshot of step 8", "resumed from the snapshot of step 12")
        .doesNotContain("in doubt", "no snapshots are taken");
  }
}
