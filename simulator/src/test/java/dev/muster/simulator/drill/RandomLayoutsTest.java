package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.simulator.cluster.ClusterListener;
import java.util.List;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class RandomLayoutsTest {
  /** In which members are lost for so long that others go on without them. */
  private static final List<Long> SEEDS = List.of(2L, 5L, 7L, 8L);

  /** {@code ./muster bench seeds --layouts} plays more. */
  @Test
  void givenMembersThatHoldParts_whenAnyFail_thenNothingIsBrokenInAnyLayout() {
    var others = new TreeSet<Long>();
    for (long seed : SEEDS) {
      var drill = DrillReader.parse(RandomLayouts.text(seed));
      int unit = drill.saving().parts(drill.workers()).stream().max(Integer::compare).get() + 1;
      var outcome =
          DrillRun.play(
              drill,
              seed,
              HostKind.CORE,
              new ClusterListener() {
                @Override
                public void opened(long nowNs, long generation, int worldSize) {
                  if (worldSize % unit != 0) {
                    others.add(seed);
                  }
                }
              });
      assertThat(Verdict.of(drill, outcome).broken())
          .as("replay: ./muster bench seeds --layouts --from %d --count 1 --verbose", seed)
          .isEmpty();
    }
    assertThat(others).as("seeds with groups of another layout").containsExactlyElementsOf(SEEDS);
  }
}
