package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** Crashes end a job only if it commits no step between them. */
class CrashLoopDrillTest {
  private static Outcome play(String step, String crashEvery) {
    String text =
        """
        drill = crash-loop
        horizon = 10m
        fleet { nodes = 2, slots = 3 }
        job { workers = 4, min-workers = 4, spares = 0, step = %s, start = 500ms }
        policy.a.max-kills-without-progress = 6
        faults = [{ do = crash, every = %s }]
        """;
    return DrillRun.play(DrillReader.parse(text.formatted(step, crashEvery)), 1);
  }

  @Test
  void givenCrashesWithinEveryStep_whenSimulated_thenTheJobEnds() {
    assertThat(play("100s", "5s").end()).contains("6 starts in a row were killed");
  }

  @Test
  void givenStepsBetweenCrashes_whenSimulated_thenTheJobContinues() {
    var outcome = play("50ms", "10s");

    assertThat(outcome.failures()).isGreaterThan(20);
    assertThat(outcome.end()).isEmpty();
    assertThat(outcome.violations()).isEmpty();
  }
}
