package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Unchanged scripts whose state is more than contiguous tensors that only training changes. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class UnusualStateTest {
  private static final String SNAPSHOTS = "-Dmuster.checkpoint.memory-every=2";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenChannelsLastAndSparseBuffer_whenOneAndThenAllRanksDie_thenItEndsAsUnderTorchrun() {
    assertRecoversInPlace(new FrameworkRuns(muster, "trainer_layouts.py", "adamw_torch_fused"));
  }

  @Test
  void givenQuantizedOptimizerState_whenOneAndThenAllRanksDie_thenItEndsAsUnderTorchrun() {
    var runs =
        new FrameworkRuns(muster, "trainer_layouts.py", "adamw_torch_8bit")
            .libraries("torchao")
            .environment("TORCHDYNAMO_DISABLE", "1");

    assertRecoversInPlace(runs);
    assertThat(runs.results().get("result.1")).contains("OptimState8bit");
  }

  private static void assertRecoversInPlace(FrameworkRuns runs) {
    var run = runs.flags(SNAPSHOTS).elastic("1@begin=5", "*@begin=10");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 3);
    assertThat(run.output()).doesNotContain("does not recover in place");
  }

  @Test
  void givenModelThatRefusesItsOwnStateDict_whenItTrains_thenItResumesFromMemory() {
    var runs = new FrameworkRuns(muster, "trainer_layouts.py", "adamw_torch", "unloadable");

    var run = runs.withoutSpares().flags(SNAPSHOTS).elastic("1@begin=10");

    runs.assertSameAsTorchrun(run);
    assertThat(run.output())
        .contains("because its state cannot be saved and loaded", "resumed from the snapshot")
        .doesNotContain("is not used");
  }

  @Test
  void givenConstantBufferOfEachRank_whenRanksDie_thenEachKeepsItsOwn() {
    var runs = new FrameworkRuns(muster, "observed_accelerate.py", "unsynced").withoutSpares();

    var run = runs.elastic("1@begin=3", "0@begin=7");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 2);
    assertThat(run.output()).doesNotContain("does not recover in place");
  }

  @ParameterizedTest
  @ValueSource(strings = {"observed_lightning.py", "observed_accelerate.py"})
  void givenBufferThatAnEvaluationChanges_whenRanksDieAfterOne_thenItEndsAsUnderTorchrun(
      String script) {
    var runs = new FrameworkRuns(muster, script);

    var run = runs.elastic("1@begin=5", "0@begin=9");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 2);
    assertThat(run.output()).doesNotContain("does not recover in place");
  }
}
