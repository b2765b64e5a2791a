package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Scripts that resume from memory: a slice of {@code ./muster bench seeds --scripts}. */
@Tag("slow")
@Tag("gate")
class RandomScriptTest {
  @Test
  void givenMishaps_whenPlayed_thenTheOraclesHoldAndRunsBothSucceedAndAreRefused() {
    var exitCodes = new HashSet<Integer>();
    for (long seed = 1; seed <= 100; seed++) {
      var played = RandomScript.play(seed, _ -> {});
      assertThat(played.violations())
          .as("replay: ./muster bench seeds --scripts --from %d --count 1 --verbose", seed)
          .isEmpty();
      exitCodes.add(played.result().exitCode());
    }
    exitCodes.remove(130); // the drill itself stops a run whose reloads all meet a refusal
    assertThat(exitCodes).containsExactlyInAnyOrder(0, 2, 93);
  }
}
