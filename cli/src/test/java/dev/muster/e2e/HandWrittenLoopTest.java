package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Unchanged training loops on Accelerate and on Lightning Fabric recover in place. */
@Timeout(Await.TEST_SECONDS)
class HandWrittenLoopTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenAccelerate_whenRanksDieInStepsEvaluationAndSave_thenItEndsAsUnderTorchrun() {
    assertRecoversInPlace(
        "accelerate_loop.py", "1@batch=0.5", "0@saving=10", "1@evaluating=1", "0@clipped=17");
  }

  @Test
  void givenFabric_whenRanksDieAroundUpdatesAndInEvaluation_thenItEndsAsUnderTorchrun() {
    assertRecoversInPlace("fabric_loop.py", "1@updating=3", "0@evaluating=0", "1@updated=15");
  }

  private void assertRecoversInPlace(String script, String... kills) {
    var runs = new FrameworkRuns(muster, script);

    var run = runs.elastic(kills);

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
              .toList();
      assertThat(steps).as("only a tail is repeated").isSorted();
    }
  }
}
