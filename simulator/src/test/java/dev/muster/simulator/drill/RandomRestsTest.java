package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.core.Observation;
import dev.muster.simulator.cluster.ClusterListener;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Nodes rest and wake while all that happens in random drills goes on. */
@Tag("slow")
class RandomRestsTest {
  private static final String RESTS =
      "\nfaults += { do = rest, at = 20s, times = 8, gap = 17s, for = 25s }\n";

  @Test
  void givenAnyFaults_whenNodesRestBetweenThem_thenNoInvariantBreaks() {
    var topics = new ArrayList<String>();
    var listener =
        new ClusterListener() {
          @Override
          public void noted(long nowNs, Observation observation) {
            topics.add(observation.topic());
          }
        };
    var broken = new ArrayList<String>();
    long from = Long.getLong("muster.rests.from", 1);
    for (long seed = from; seed < from + Long.getLong("muster.rests", 2); seed++) {
      var kinds =
          List.of(RandomDrill.text(seed), RandomCheckpoints.text(seed), RandomLayouts.text(seed));
      for (var text : kinds) {
        var outcome = DrillRun.play(DrillReader.parse(text + RESTS), seed, HostKind.CORE, listener);
        if (!outcome.violations().isEmpty()) {
          broken.add(
              "replay: -Dmuster.rests.from=%d -Dmuster.rests=1, drill %d: %s%n"
                  .formatted(seed, kinds.indexOf(text), outcome.violations().getFirst()));
        }
      }
    }
    assertThat(broken).isEmpty();
    assertThat(topics).contains("node.rests", "node.woken");
  }
}
