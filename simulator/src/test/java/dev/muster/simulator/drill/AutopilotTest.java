package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
@Tag("gate")
class AutopilotTest {
  /** The same failures, drawn by the same seed. */
  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3})
  void givenASlowNodeAndOneThatDies_whenTheAutopilotFlies_thenMoreStepsAreMade(long seed) {
    var drill = Catalogue.drill("autopilot");
    var without = DrillRun.play(drill, seed);
    var with = DrillRun.play(drill.withOther().orElseThrow(), seed);
    System.out.printf(
        "seed %d: %d steps in 3 h, with the autopilot %d%n", seed, without.steps(), with.steps());
    assertThat(with.steps()).isGreaterThan(without.steps() * 5 / 4);
    assertThat(with.violations()).isEmpty();
    assertThat(with.recoveries()).as("none began with a rest").allMatch(r -> r.totalMs() < 60_000);
  }
}
