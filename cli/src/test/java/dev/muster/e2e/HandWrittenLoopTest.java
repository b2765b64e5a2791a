package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Unchanged training loops on Accelerate and on Lightning Fabric recover in place. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class HandWrittenLoopTest {
  /** The gradient scaler skips the first updates, so these steps do not commit. */
  private static final int SKIPPED_STEPS = 2;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenAccelerateOnGpus_whenRanksDieInStepsEvaluationAndSave_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "accelerate_loop.py", "--fp16").onEmulatedGpus();
    assertRecoversInPlace(runs, "1@batch=0.5", "0@saving=10", "1@evaluating=1");
  }

  @Test
  void givenFabric_whenRanksDieAroundUpdatesAndInEvaluation_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "fabric_loop.py");
    assertRecoversInPlace(runs, "1@updating=3", "0@evaluating=0", "1@updated=15");
  }

  private void assertRecoversInPlace(FrameworkRuns runs, String... kills) {
    var run = runs.cold().elastic(kills);

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, kills.length);
    assertThat(runs.processesOf(0).size() + runs.processesOf(1).size()).isEqualTo(2 + kills.length);
    for (int rank = 0; rank < 2; rank++) {
      var own = "" + rank;
      var steps =
          runs.lines("steps.log").stream()
              .map(line -> line.split(" "))
              .filter(words -> words[1].equals(own) && !words[3].equals("killed"))
              .map(words -> Integer.parseInt(words[3]))
              .filter(step -> step > SKIPPED_STEPS)
              .toList();
      assertThat(steps).as("only a tail is repeated").isSorted();
    }
  }
}
