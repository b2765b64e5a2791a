package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Several masters that fail: a slice of {@code ./muster bench seeds --masters}. */
@Tag("slow")
class RandomMastersTest {
  private static final int HISTORIES = 20;

  @Test
  void givenRandomFaultsOfMasters_whenPlayed_thenEveryInvariantHolds() {
    for (long seed = 1; seed <= HISTORIES; seed++) {
      holds(seed);
    }
  }

  /**
   * Each found a fault: two masters that were left asked for votes in terms so far apart that
   * neither got any (82), workers started with numbers that a former master had used, which its
   * journal lacked, and that no master told to exit (93).
   */
  @ParameterizedTest
  @ValueSource(longs = {82, 93})
  void givenASeedThatFoundAFault_whenPlayed_thenItIsMended(long seed) {
    holds(seed);
  }

  private static void holds(long seed) {
    var drill = RandomMasters.of(seed);
    assertThat(Verdict.of(drill, DrillRun.play(drill, seed)).broken())
        .as("replay: ./muster bench seeds --masters --from %d --count 1 --verbose", seed)
        .isEmpty();
  }
}
