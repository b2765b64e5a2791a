package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** An unchanged script on Lightning's Trainer under {@code --elastic}. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class LightningTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenKillsInStepsValidationAndSave_whenRanksRecoverInPlace_thenResultAndLogsAreTorchruns() {
    var runs = new FrameworkRuns(muster, "lightning_fit.py");

    var run = runs.elastic("1@step=4", "0@validating=0.2", "0@saved=1", "1@step=30");

    runs.assertSucceeded(run, 4);
    runs.assertSameAsTorchrun(run);
    assertThat(runs.processesOf(0)).as("survivors keep their process").hasSize(3);
    assertThat(runs.processesOf(1)).hasSize(3);
    assertThat(runs.lines("setups.log")).doesNotHaveDuplicates();
    assertThat(run.output()).doesNotContain("steps are redone", "spares cannot load ahead");
  }
}
