package dev.muster.simulator.drill;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Test;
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

  /**
   * The simulator computes the answers of a large fleet, and the master hears most of them late.
   */
  @Test
  void givenLargeFleetWithoutSpares_whenHostsDie_thenRequestsKeepItTraining() throws IOException {
    try (var file =
        Catalogue.class.getResourceAsStream("/dev/muster/simulator/drills/llama3-54d.conf")) {
      var changes =
          """

          horizon = 2d, fleet.slots = 8, job { spares = 0, min-workers = 16384 }
          policy.a { replace-nodes = 16, queue.wait = 10m }
          """;
      var drill = DrillReader.parse(new String(file.readAllBytes(), UTF_8) + changes);
      var outcome = DrillRun.play(drill, 1);

      assertThat(outcome.violations()).isEmpty();
      assertThat(outcome.weightedGoodput()).isBetween(0.85, 0.99);
    }
  }
}
