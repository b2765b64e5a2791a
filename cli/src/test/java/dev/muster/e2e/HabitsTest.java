package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Scripts that keep state in ordinary objects, and that write files before they train. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class HabitsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenTrainerWithManyHabits_whenRanksAreKilled_thenAllThatItLeavesIsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "trainer_habits.py").environment("PROBE_AWAITS_WARM", "1");
    var run = runs.elastic("1@step=9", "0@step=15");
    var result = runs.assertSucceeded(run, 2);
    runs.assertSameAsTorchrun(run);
    assertThat(result.recoveries()).extracting(each -> each.stepsRedone()).containsOnly(0L);
    assertThat(run.output())
        .containsOnlyOnce("the script recovers in place after a failure")
        .containsOnlyOnce("penalty.py has changed since the run began")
        .containsOnlyOnce("settings.json has changed since the run began")
        .contains("with a warm spare; training resumes from step 9")
        .doesNotContain("in doubt", "spares cannot load ahead", "without a step");
  }

  @Test
  void givenLightningWithStateOfEachRank_whenRanksAreKilled_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "lightning_habits.py");
    var run = runs.elastic("0@forward=9", "1@step=15");
    runs.assertSucceeded(run, 2);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output()).doesNotContain("in doubt", "does not recover in place");
  }
}
