package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Unchanged scripts for Hugging Face Trainer and TRL recover in place. */
@Timeout(Await.TEST_SECONDS)
class HuggingFaceTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenTrainer_whenRanksDieInStepsEvaluationAndSave_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "trainer.py");

    var run = runs.elastic("1@step=4", "0@computing-8", "1@evaluating-11", "0@saving-22");

    runs.assertSameAsTorchrun(run);
    assertRecoveredInPlace(runs, run, 4);
  }

  @Test
  void givenTrlWithLora_whenRanksDie_thenItEndsAsUnderTorchrunWithTheSameMetrics() {
    var runs = new FrameworkRuns(muster, "trl_lora.py");

    var run = runs.elastic("1@step=3", "0@computing-7", "1@evaluating-8");

    runs.assertSameAsTorchrun(run);
    assertRecoveredInPlace(runs, run, 3);
  }

  /** Each kill has cost one process, and no rank has made an update twice. */
  private static void assertRecoveredInPlace(FrameworkRuns runs, MusterProcess run, int kills) {
    runs.assertSucceeded(run, kills);
    assertThat(runs.processesOf(0).size() + runs.processesOf(1).size()).isEqualTo(2 + kills);
    assertThat(runs.lines("steps.log"))
        .filteredOn(line -> !line.endsWith(" killed"))
        .map(line -> line.split(" ")[1] + " " + line.split(" ")[3])
        .doesNotHaveDuplicates();
    assertThat(run.output()).doesNotContain("spares cannot load ahead");
  }
}
