package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** {@code ./muster bench seeds --declared} plays as many as one likes. */
@Tag("slow")
class RandomDeclaredCheckpointsTest {
  private static final int SEEDS = 25;
  private static final int BOTH_WAYS = 5;

  @Test
  void givenDeclaredCheckpoints_whenFaultsFollowEachOther_thenNoInvariantBreaksAndTheJobGoesOn() {
    for (long seed = 1; seed <= SEEDS; seed++) {
      var drill = DrillReader.parse(RandomDeclaredCheckpoints.text(seed));
      assertThat(Verdict.of(drill, DrillRun.play(drill, seed)).broken())
          .as("replay: ./muster bench seeds --declared --from %d --count 1 --verbose", seed)
          .isEmpty();
    }
  }

  @Test
  void givenDeclaredCheckpoints_whenPlayedInFull_thenTheSameIsTold() {
    for (long seed = 1; seed <= BOTH_WAYS; seed++) {
      var told = BothWays.of(DrillReader.parse(RandomDeclaredCheckpoints.text(seed)), seed);
      assertThat(told.difference()).as("seed=%d", seed).isEmpty();
    }
  }
}
