package dev.muster.simulator.masters;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.simulator.cluster.ClusterListener;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.DrillRun;
import dev.muster.simulator.drill.HostKind;
import dev.muster.simulator.drill.Outcome;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Three hosts, each with a master and workers, and one thing that happens to them. */
@Tag("slow")
class SharedMastersTest {
  private static final String SMALL =
      """
      horizon = 4m, masters { count = 3, on-nodes = true }
      fleet { nodes = 3, slots = 3 }
      job { workers = 6, min-workers = 2, spares = 1, step = 100ms }
      policy.a { lease = 10s, beat = 250ms }
      """;

  /** Which master led, one after the other. */
  private static final class Leaders implements ClusterListener {
    private final List<Integer> all = new ArrayList<>();

    @Override
    public void leads(long nowNs, int master, long term, List<byte[]> entries) {
      all.add(master);
    }
  }

  private static Outcome play(String faults, HostKind kind, ClusterListener... others) {
    var drill = DrillReader.parse(SMALL + "faults = [" + faults + "]");
    var outcome = DrillRun.play(drill, 1, kind, others);
    assertThat(outcome.violations()).as("seed=1 faults=%s %s", faults, outcome.told()).isEmpty();
    assertThat(outcome.end()).as(faults).isEmpty();
    return outcome;
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        // whose host is cut off or down: workers of the others go on
        "{ do = master-down, draw = 0, at = 1m, for = 1m } | 0.8",
        "{ do = master-disk-lost, draw = 0, at = 1m, for = 10s } | 0.8",
        "{ do = master-pause, draw = 0, at = 1m, for = 30s } | 0.9",
        "{ do = master-failover, at = 1m, for = 30s } | 0.9",
        "{ do = master-partition, draw = 0, at = 1m, for = 1m } | 0.8",
        "{ do = master-partition-out, draw = 0, at = 1m, for = 1m } | 0.8",
        "{ do = master-partition-in, draw = 0, at = 1m, for = 1m } | 0.8"
      })
  void givenTheLeaderIsLost_whenOthersAreThere_thenOneOfThemLeadsAndTrainingGoesOn(
      String fault, double goodput) {
    var leaders = new Leaders();
    var outcome = play(fault, HostKind.CORE, leaders);
    assertThat(outcome.told()).as(fault).noneMatch(line -> line.contains("nothing"));
    assertThat(leaders.all).as(fault).hasSizeGreaterThan(1);
    assertThat(leaders.all.get(1)).as(fault).isNotEqualTo(leaders.all.getFirst());
    assertThat(outcome.goodput()).as(fault + " " + outcome).isGreaterThan(goodput);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "{ do = master-pair-partition, draw = 0, at = 1m, for = 1m } | 0.9",
        "{ do = master-pair-partition-out, draw = 0, at = 1m, for = 1m } | 0.9",
        "{ do = master-link-delay, draw = 0, by = 300ms, at = 1m, for = 1m } | 0.9",
        "{ do = master-link-loss, draw = 0, factor = 0.2, at = 1m, for = 1m } | 0.9",
        "{ do = partition-from-one, draw = 0, node = 1, at = 1m, for = 1m } | 0.8",
        "{ do = host-partition, node = 0, at = 1m, for = 1m } | 0.8",
        "{ do = host-partition, node = 1, at = 1m, for = 1m } | 0.8",
        "{ do = journal-torn, draw = 0, at = 1m } | 0.9",
        "{ do = journal-slow, factor = 100, at = 1m } | 0.9"
      })
  void givenOneFault_whenPlayed_thenTrainingGoesOn(String fault, double goodput) {
    var outcome = play(fault, HostKind.CORE);
    assertThat(outcome.told()).as(fault).noneMatch(line -> line.contains("nothing"));
    assertThat(outcome.goodput()).as(fault + " " + outcome).isGreaterThan(goodput);
  }

  @Test
  void givenASeed_whenPlayedTwiceAndOnActors_thenTheHistoryIsTheSame() {
    var fault = "{ do = master-down, draw = 0, at = 1m, for = 1m }, { do = crash, at = 2m }";
    var first = play(fault, HostKind.CORE);
    assertThat(play(fault, HostKind.CORE).traceHash()).isEqualTo(first.traceHash());
    assertThat(play(fault, HostKind.ACTORS).traceHash()).isEqualTo(first.traceHash());
  }
}
