package dev.muster.protocol.topology;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.topology.ColossalLayout.Outside;
import dev.muster.protocol.topology.MegatronLayout.Degrees;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Groups as other systems make them, written as {@code 0,1 2,3}. */
class LayoutsTest {
  private static String shown(Collection<? extends Collection<Integer>> groups) {
    return groups.stream()
        .map(ranks -> ranks.stream().map(String::valueOf).collect(Collectors.joining(",")))
        .collect(Collectors.joining(" "));
  }

  private static String groups(Topology topology, String... along) {
    return shown(topology.groups(along).stream().map(RankGroup::ranks).toList());
  }

  @Test
  void givenDeepSpeedsThreeAxes_whenGrouped_thenAsItDoes() {
    var layout = DeepSpeedLayout.of(2, 2, 2);
    assertThat(layout.topology().coordinates(5))
        .isEqualTo(Map.of("pipe", 1, "data", 0, "model", 1));
    assertThat(shown(layout.groups("pipe"))).isEqualTo("0,4 1,5 2,6 3,7");
    assertThat(shown(layout.groups("data"))).isEqualTo("0,2 1,3 4,6 5,7");
    assertThat(shown(layout.groups("model"))).isEqualTo("0,1 2,3 4,5 6,7");
    assertThat(layout.groups("expert")).isEmpty();
    assertThat(layout.topology().ranksAt(Map.of("pipe", List.of(0), "data", List.of(1))))
        .containsExactly(2, 3);
    assertThat(shown(layout.modelGroups())).isEqualTo("0,1,4,5 2,3,6,7");
    assertThat(shown(layout.neighbours())).isEqualTo("0,4 1,5 2,6 3,7 4,0 5,1 6,2 7,3");
    assertThat(layout.fileName(5)).isEqualTo("model_01");
  }

  @Test
  void givenNoDegrees_whenDeepSpeedChooses_thenPrimeFactorsTakeTurns() {
    assertThat(DeepSpeedLayout.of(16).topology()).hasToString("data4 × pipe4");
    assertThat(DeepSpeedLayout.of(12).topology()).hasToString("data2 × pipe6");
  }

  @Test
  void givenExperts_whenDeepSpeedGroupsThem_thenNeighboursShareThem() {
    var layout = DeepSpeedLayout.of(1, 4, 2);
    assertThat(shown(layout.expertGroups(2))).isEqualTo("0,2 4,6 1,3 5,7");
    assertThat(shown(layout.expertDataGroups(2))).isEqualTo("0,4 2,6 1,5 3,7");
    assertThatThrownBy(() -> layout.expertGroups(3))
        .hasMessage(
            "4 ranks cannot be cut into ep 3, which takes a multiple of 3; 3 or 6 would do");
  }

  @Test
  void givenMegatronsDefaultOrder_whenGrouped_thenAsItDoes() {
    var layout = MegatronLayout.of(16, Degrees.dense(2, 1, 4)).dense();
    assertThat(groups(layout, "tp")).startsWith("0,1 2,3 ");
    assertThat(groups(layout, "dp")).isEqualTo("0,2 1,3 4,6 5,7 8,10 9,11 12,14 13,15");
    assertThat(groups(layout, "pp")).isEqualTo("0,4,8,12 1,5,9,13 2,6,10,14 3,7,11,15");
    assertThat(groups(layout, "pp", "tp")).isEqualTo("0,1,4,5,8,9,12,13 2,3,6,7,10,11,14,15");
  }

  @Test
  void givenMegatronsOtherOrders_whenGrouped_thenAsItDoes() {
    var late = MegatronLayout.of(8, Degrees.dense(2, 1, 2), "tp-pp-dp").dense();
    assertThat(groups(late, "dp")).isEqualTo("0,4 1,5 2,6 3,7");
    assertThat(groups(late, "pp")).isEqualTo("0,2 1,3 4,6 5,7");
    var context = MegatronLayout.of(16, Degrees.dense(2, 2, 2), "tp-cp-dp-pp").dense();
    assertThat(groups(context, "cp")).startsWith("0,2 1,3 ");
    assertThat(groups(context, "dp")).isEqualTo("0,4 1,5 2,6 3,7 8,12 9,13 10,14 11,15");
    assertThat(groups(context, "pp")).isEqualTo("0,8 1,9 2,10 3,11 4,12 5,13 6,14 7,15");
    assertThat(groups(context, "dp", "cp")).isEqualTo("0,2,4,6 1,3,5,7 8,10,12,14 9,11,13,15");
  }

  /** Sizes that are no powers of two, an axis of one part, and one that the order leaves out. */
  @Test
  void givenMegatronsOrderWithOddSizes_whenGrouped_thenAsItDoes() {
    var odd = MegatronLayout.of(30, Degrees.dense(3, 1, 2), "tp-dp-pp").dense();
    assertThat(groups(odd, "dp")).startsWith("0,3,6,9,12 1,4,7,10,13 2,5,8,11,14 15,18,");
    assertThat(groups(odd, "pp")).startsWith("0,15 1,16 ");
    assertThat(groups(odd, "cp")).startsWith("0 1 2 ");
    var first = MegatronLayout.of(12, Degrees.dense(2, 1, 3), "pp-tp-dp").dense();
    assertThat(groups(first, "pp")).isEqualTo("0,1,2 3,4,5 6,7,8 9,10,11");
    assertThat(groups(first, "tp")).isEqualTo("0,3 1,4 2,5 6,9 7,10 8,11");
    assertThat(groups(first, "tp", "pp")).isEqualTo("0,1,2,3,4,5 6,7,8,9,10,11");
    var whole = MegatronLayout.of(7, Degrees.dense(1, 1, 7)).dense();
    assertThat(groups(whole, "dp")).isEqualTo("0 1 2 3 4 5 6");
  }

  @Test
  void givenExperts_whenMegatronGroupsThem_thenTheirPipelinesAreThoseOfTheOtherLayers() {
    var layout = MegatronLayout.of(16, new Degrees(2, 1, 2, 4, 1));
    assertThat(layout.experts().size("dp")).isEqualTo(2);
    assertThat(groups(layout.experts(), "ep")).isEqualTo("0,1,2,3 4,5,6,7 8,9,10,11 12,13,14,15");
    assertThat(layout.experts().groups("pp")).isEqualTo(layout.dense().groups("pp"));
    assertThat(shown(layout.embeddingGroups())).isEqualTo("0,8 1,9 2,10 3,11 4,12 5,13 6,14 7,15");
    assertThat(layout.stage(9, 1)).isEqualTo(3);
    assertThatThrownBy(() -> MegatronLayout.of(16, new Degrees(2, 1, 2, 4, 1), "tp-pp-ep-dp"))
        .hasMessageStartingWith("with the order tp-pp-ep-dp the stages of experts");
  }

  @Test
  void givenDegreesThatDoNotFit_whenLaidOut_thenTheMessageSaysWhatWould() {
    assertThatThrownBy(() -> MegatronLayout.of(16, Degrees.dense(3, 1, 4)))
        .hasMessage(
            "16 ranks cannot be cut into tp 3 × cp 1 × pp 4, which takes a multiple of 12; "
                + "12 or 24 would do");
    assertThatThrownBy(() -> MegatronLayout.of(8, Degrees.dense(4, 1, 4)))
        .hasMessageEndingWith("which takes a multiple of 16; 16 would do");
    assertThatThrownBy(() -> MegatronLayout.of(8, Degrees.dense(2, 2, 1), "tp-dp-pp"))
        .hasMessage("the order tp-dp-pp leaves out cp, which has size 2");
    assertThatThrownBy(() -> MegatronLayout.of(8, Degrees.dense(2, 1, 1), "tp-zp-pp"))
        .hasMessage("no such axis in the order tp-zp-pp: zp; there are tp, cp, ep, dp and pp");
    assertThatThrownBy(() -> MegatronLayout.of(8, Degrees.dense(8, 1, 1)).stage(0, 1))
        .hasMessage("interleaved stages need a pipeline: pp=1");
  }

  @Test
  void givenColossalAisMesh_whenGrouped_thenAsItDoes() {
    var mesh = ColossalLayout.hybrid(1, 2, 2, 1, Outside.DATA, false);
    assertThat(mesh.coordinates(2)).isEqualTo(Map.of("dp", 0, "pp", 1, "tp", 0, "sp", 0));
    assertThat(groups(mesh, "tp")).isEqualTo("0,1 2,3");
    assertThat(groups(mesh, "pp")).isEqualTo("0,2 1,3");
    assertThat(groups(mesh, "dp")).isEqualTo("0 1 2 3");
    assertThat(groups(mesh, "dp", "tp")).isEqualTo("0,1 2,3");
    assertThat(groups(mesh, "tp", "pp")).isEqualTo("0,1,2,3");
    assertThat(part(mesh, Map.of("tp", List.of(0, 1), "pp", List.of(0)))).isEqualTo("0,1");
    assertThat(part(mesh, Map.of("tp", List.of(1), "pp", List.of(0, 1)))).isEqualTo("1,3");
    var square = Topology.slowestFirst(new Axis("x", 4), new Axis("y", 4));
    assertThat(square.coordinates(5)).isEqualTo(Map.of("x", 1, "y", 1));
    assertThat(square.coordinates(11)).isEqualTo(Map.of("x", 2, "y", 3));
    assertThat(square.group(2, "y").ranks()).containsExactly(0, 1, 2, 3);
  }

  private static String part(Topology mesh, Map<String, List<Integer>> places) {
    return shown(ColossalLayout.groups(mesh, places));
  }

  @Test
  void givenColossalAisOtherMeshes_whenLaidOut_thenTheirAxesAreInItsOrder() {
    assertThat(ColossalLayout.hybrid(2, 3, 4, 5, Outside.PIPELINE, true))
        .hasToString("tp4 × sp5 × dp2 × pp3");
    assertThat(ColossalLayout.experts(4, 3, 2, 1, 1, Outside.DATA))
        .hasToString("sp1 × tp1 × ep2 × pp3 × moe_dp2");
    assertThatThrownBy(() -> ColossalLayout.experts(4, 1, 3, 1, 1, Outside.DATA))
        .hasMessageStartingWith("4 ranks cannot be cut into ep 3");
  }

  @Test
  void givenTorchtitansDegrees_whenLaidOut_thenTheShardsTakeWhatIsLeft() {
    var layout = TorchtitanLayout.of(8, 2, TorchtitanLayout.FILL, 1, 2, 1, 1);
    assertThat(layout.mesh().size("dp_shard")).isEqualTo(2);
    assertThat(TorchtitanLayout.of(16, 1, 2, 2, 4, 1, 4).sequenceDivisor()).isEqualTo(16);
    assertThatThrownBy(() -> TorchtitanLayout.of(10, 2, TorchtitanLayout.FILL, 1, 2, 1, 1))
        .hasMessageStartingWith("10 ranks cannot be cut");
    assertThatThrownBy(() -> TorchtitanLayout.of(8, 2, 4, 1, 2, 1, 1))
        .hasMessageEndingWith("are 16; dp_shard 2 would do");
    assertThatThrownBy(() -> TorchtitanLayout.of(8, 0, 4, 1, 2, 1, 1))
        .hasMessage("a degree is at least 1: dp_replicate=0");
    assertThatThrownBy(() -> TorchtitanLayout.of(8, 1, 4, 1, 2, 1, 3))
        .hasMessage("ep 3 does not divide dp_shard 4 × cp 1 × tp 2 = 8");
  }

  @Test
  void givenNodesOfFour_whenPlaced_thenTensorsStayInsideAndStagesLieAcross() {
    var layout = DeepSpeedLayout.of(4, 2, 4).topology();
    var placement = Placement.of(layout, List.of(4, 4, 4, 4, 4, 4, 4, 4));
    for (int rank = 0; rank < 32; rank++) {
      assertThat(placement.node(rank)).isEqualTo(rank / 4);
    }
    assertThat(layout.groups("model")).allMatch(group -> placement.span(group) == 1);
    assertThat(layout.groups("data")).allMatch(group -> placement.span(group) == 2);
    assertThat(layout.groups("pipe")).allMatch(group -> placement.span(group) == 4);
  }

  @Test
  void givenAnOrderWithDataFastest_whenPlaced_thenTensorsStillStayInside() {
    var layout = Topology.fastestFirst(new Axis("dp", 4), new Axis("tp", 2));
    var placement = Placement.of(layout, List.of(3, 2, 5)); // 2 + 2 + 4 can be used
    assertThat(layout.groups("tp")).allMatch(group -> placement.span(group) == 1);
    assertThat(placement.nodes()).containsExactly(0, 1, 2, 2, 0, 1, 2, 2);
    assertThatThrownBy(() -> Placement.of(layout, List.of(3, 3, 3)))
        .hasMessage(
            "dp4 × tp2 needs 8 slots, 2 of them on each node for ranks that share a tensor; "
                + "of 9 slots 6 can be used so");
    assertThatThrownBy(() -> Placement.of(layout, List.of(4)))
        .hasMessageEndingWith("for ranks that share a tensor; there are 4");
  }

  @Test
  void givenLayers_whenCutIntoStages_thenTheHeaviestIsAsLightAsCanBe() {
    assertThat(Stages.uniform(10, 4)).containsExactly(0, 3, 6, 8, 10);
    assertThat(Stages.uniform(2, 4)).containsExactly(0, 1, 2, 2, 2);
    assertThat(Stages.balanced(List.of(0, 1, 2, 3, 3, 3), 4)).containsExactly(0, 3, 4, 5, 6);
    assertThat(Stages.balanced(List.of(0, 1.1, 30, 3), 3)).containsExactly(0, 2, 3, 4);
    assertThat(spread(4, 1, 2, 1)).isEqualTo(2);
    assertThat(spread(4, 1, 1, 1, 1, 1)).isEqualTo(1);
    assertThat(spread(4, 1, 1, 1, 1, 0, 1)).isEqualTo(1);
  }

  private static int spread(int parts, Integer... weights) {
    var cuts = Stages.balanced(List.of(weights), parts);
    assertThat(cuts).hasSize(parts + 1).isSorted().startsWith(0).endsWith(weights.length);
    int[] sums = new int[parts];
    for (int part = 0; part < parts; part++) {
      for (int layer = cuts.get(part); layer < cuts.get(part + 1); layer++) {
        sums[part] += weights[layer];
      }
    }
    return Arrays.stream(sums).max().orElseThrow() - Arrays.stream(sums).min().orElseThrow();
  }
}
