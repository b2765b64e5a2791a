package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ReplaceNodesTest {
  /** Two hosts die. The run with requests has no spare node, and cannot train on fewer. */
  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3})
  void givenNoSpareNode_whenTwoHostsDie_thenEachCostsOneWaitInTheQueue(long seed) {
    var drill = Catalogue.drill("replace-nodes");
    var withSpares = DrillRun.play(drill, seed);
    var withRequests = DrillRun.play(drill.withOther().orElseThrow(), seed);

    assertThat(withRequests.violations()).isEmpty();
    assertThat(withSpares.steps() - withRequests.steps())
        .as("steps of a second that two waits of five minutes cost")
        .isBetween(300L, 1200L);
  }
}
