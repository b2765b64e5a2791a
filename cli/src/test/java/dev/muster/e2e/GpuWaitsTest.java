package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What a step on emulated GPUs costs while nothing fails, in waits that PyTorch reports. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class GpuWaitsTest {
  /** In a step with a snapshot or checksums; the model has 80 parameters. */
  private static final int ADDED_WAITS_MAX = 20;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns counting(String framework) {
    return new FrameworkRuns(muster, "gpu_waits.py", framework)
        .onEmulatedGpus()
        .withoutSpares()
        .environment("WAITS", muster.directory().resolve("waits.log").toString());
  }

  private static int most(FrameworkRuns runs, String launcher, int column) {
    return runs.lines("waits.log").stream()
        .map(line -> line.split(" "))
        .filter(words -> words[0].equals(launcher))
        .mapToInt(words -> Integer.parseInt(words[column]))
        .max()
        .orElseThrow();
  }

  @ParameterizedTest
  @ValueSource(strings = {"trainer", "lightning"})
  void givenNoFailure_whenAStepIsMade_thenMusterAddsOneWaitAndNeverOneForEachTensor(
      String framework) {
    var runs = counting(framework);
    runs.assertSameAsTorchrun(runs.elastic());
    int plain = most(runs, "torchrun", 1);
    assertThat(most(runs, "muster", 1)).isPositive().isLessThanOrEqualTo(plain + 1);
    assertThat(most(runs, "muster", 2)).isLessThanOrEqualTo(plain + ADDED_WAITS_MAX);
  }

  @Test
  void givenSnapshotsThatTheGpuCopies_whenAllRanksAreLost_thenTheResultIsTorchruns() {
    var runs = counting("trainer").flags("-Dmuster.checkpoint.memory-every=4");
    var run = runs.elastic("*@step=19");
    assertThat(runs.assertSameAsTorchrun(run).recoveries().getFirst().stepsRedone()).isLessThan(15);
    assertThat(run.output()).doesNotContain("steps wait for them");
  }
}
