package dev.muster.simulator.oracle;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Group;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.topology.Mesh;
import dev.muster.simulator.cluster.ClusterListener;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.DrillRun;
import dev.muster.simulator.drill.HostKind;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The real master and agents keep tensor-parallel groups inside nodes, whatever is lost. */
@Tag("slow")
@Tag("gate")
class TensorGroupsDrillTest {
  private static final int SEEDS = Integer.getInteger("muster.seeds", 1);
  private static final int LOSSES = 20;
  private static final String DRILL =
      """
      horizon = %ds, fleet { nodes = %d, slots = %d, nodes-per-rack = 2 }
      job {
        workers = 16, min-workers = 8, spares = %d, step = 2s, start = 1s
        checkpoint { memory-every = 5, copies = 2, copy = 10s, sharded = true, mesh = "%s" }
        checkpoint.bytes-per-rank = 16MiB
      }
      policy.a { lease = 4s, beat = 1s }
      faults = [%s]
      """;

  private static List<ToAgent.Form> forms(String drill, long seed) {
    var forms = new ArrayList<ToAgent.Form>();
    var listener =
        new ClusterListener() {
          @Override
          public void opened(long nowNs, ToAgent.Form form) {
            forms.add(form);
          }
        };
    var outcome = DrillRun.play(DrillReader.parse(drill), seed, HostKind.CORE, listener);
    assertThat(outcome.violations()).as("seed=%d", seed).isEmpty();
    return forms;
  }

  /** Returns on how many nodes the most scattered group along an axis is. */
  private static long span(String mesh, String axis, Group group) {
    return Mesh.parse(mesh).of(group.worldSize()).groups(axis).stream()
        .mapToLong(along ->
            along.ranks().stream().map(rank -> group.worker(rank).node()).distinct().count())
        .max()
        .orElseThrow();
  }

  /** Four nodes shrink and grow; more nodes have room for all; a fifth slot holds a spare. */
  @ParameterizedTest
  @CsvSource({
    "'dp,tp=4', 6, 5, 3",
    "'megatron:tp=2,pp=2', 4, 4, 0",
    "'dp,pp=2,tp=4', 5, 5, 2",
    "'tp=2,dp,shard=2', 5, 4, 4"
  })
  void givenTwentyRandomLosses_whenGroupsForm_thenEachTensorGroupIsInsideOneNode(
      String mesh, int nodes, int slots, int spares) {
    for (long seed = 1; seed <= SEEDS; seed++) {
      var random = new Random(seed * mesh.hashCode());
      var kinds = List.of("member-crash", "member-crash", "node-down, for = 6s", "agent-kill");
      var faults =
          IntStream.rangeClosed(1, LOSSES)
              .mapToObj(loss ->
                  "{ do = %s, at = %ds }".formatted(kinds.get(random.nextInt(4)), 12 * loss))
              .collect(Collectors.joining(","));
      var forms =
          forms(DRILL.formatted(12 * LOSSES + 20, nodes, slots, spares, mesh, faults), seed);

      assertThat(forms).as("seed=%d", seed).hasSizeGreaterThan(LOSSES / 2);
      assertThat(forms.getLast().group().worldSize()).as("seed=%d", seed).isEqualTo(16);
      for (var form : forms) {
        assertThat(span(mesh, "tp", form.group())).as("seed=%d %s", seed, form.group()).isOne();
      }
    }
  }

  @Test
  void givenOnlySparesOnOtherNodes_whenTheLostNodeReturns_thenTheSplitGroupMovesOntoIt() {
    var fault = "{ do = node-down, node = 1, at = 21s, for = 30s }";
    var forms = forms(DRILL.formatted(80, 4, 6, 0, "dp,tp=4", fault), 1);

    assertThat(forms.stream().map(form -> span("dp,tp=4", "tp", form.group()) > 1))
        .containsExactly(false, true, false);
    assertThat(forms).as("no step is rolled back").allMatch(form -> form.restore() == null);
  }

  @Test
  void givenStagesOutermost_whenTheGroupShrinks_thenSurvivorsKeepTheirShards() {
    var crashes = "{ do = member-crash, at = 11s }, { do = member-crash, at = 21s }";
    var drill = DRILL.formatted(30, 4, 4, 0, "pp=2,dp,tp=2", crashes);
    for (long seed = 1; seed <= 2 * SEEDS; seed++) {
      var forms = forms(drill + "policy.a.replace = false", seed);

      assertThat(forms.getLast().group().worldSize()).isLessThan(16);
      assertThat(forms).allMatch(form -> span("pp=2,dp,tp=2", "tp", form.group()) == 1);
      assertThat(forms).allMatch(form -> form.restore() == null);
    }
  }
}
