package dev.muster.protocol.topology;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SmallerMeshesTest {
  private static SmallerMeshes of(String mesh, int fewest, String batch) {
    var settings = new HashMap<String, String>();
    settings.put(Mesh.SETTING, mesh);
    settings.put(SmallerMeshes.SETTING, Integer.toString(fewest));
    if (!batch.isEmpty()) {
      settings.put(ElasticBatch.SETTING, batch);
    }
    return SmallerMeshes.of(settings);
  }

  @ParameterizedTest
  @CsvSource({
    "'dp,pp=2,tp=2', 1, '', 3, 3, 'dp,pp=1,tp=1'",
    "'dp,pp=2,tp=2', 2, '', 3, 2, 'dp,pp=1,tp=2'",
    "'dp,pp=2,tp=2', 2, '', 7, 6, 'dp,pp=1,tp=2'",
    "'dp,pp=2,tp=2', 1, '', 7, 7, 'dp,pp=1,tp=1'",
    "'pp=4,tp=2', 1, '', 7, 4, 'pp=2,tp=2'", // no copies: one size for each layout
    "'dp=3,tp=2', 2, '', 5, 4, 'dp=2,tp=2'",
    "'dp,cp=2,tp=2', 2, '', 3, 2, 'dp,cp=1,tp=2'",
    "'dp,ep=4', 2, '', 3, 2, 'dp,ep=2'",
    "'dp,tp=2', 1, '24:3,4', 7, 3, 'dp,tp=1'" // 6 are three copies of the job's own layout
  })
  void givenFewerRanks_whenTheJobGoesOn_thenInTheNearestLayoutOfMostOfThem(
      String mesh, int fewest, String batch, int left, int ranks, String nearest) {
    var smaller = of(mesh, fewest, batch);
    assertThat(smaller.atMost(left, fewest)).isEqualTo(ranks);
    assertThat(smaller.with(ranks)).map(Mesh::toString).hasValue(nearest);
  }

  /** Two copies of a model in four parts: what seven ranks can do, and what pays. */
  @Test
  void givenWholeCopies_whenClearlyMoreRanksCouldWorkInAnotherLayout_thenBothAreNamed() {
    assertThat(of("dp,pp=2,tp=2", 1, "").sizes(7, 1, 1)).containsExactly(7, 4);
    assertThat(of("dp,pp=2,tp=2", 1, "").sizes(8, 1, 1)).containsExactly(8);
    assertThat(of("dp,tp=2", 1, "").sizes(9, 1, 1)).as("one more of nine").containsExactly(8);
    assertThat(of("dp,pp=2,tp=2", 1, "").sizes(3, 4, 1)).as("four at least").isEmpty();
  }

  @Test
  void givenNobodyWhoAllowsIt_whenRanksAreLeft_thenThereIsNoOtherLayout() {
    var none = SmallerMeshes.of(Map.of(Mesh.SETTING, "dp,tp=4"));
    assertThat(none.any()).isFalse();
    assertThat(none.atMost(3, 1)).isZero();
    assertThat(none.with(3)).isEmpty();
    assertThat(of("dp,tp=4", 4, "").atMost(3, 4)).as("each rank has room for a quarter").isZero();
  }

  @Test
  void givenSettingsThatMakeNoSense_whenRead_thenItSaysWhatWouldDo() {
    assertThatThrownBy(() -> of("dp,tp=4", 5, ""))
        .hasMessage("expected 1 to 4, the number of shards that dp,tp=4 splits the model into: 5");
    assertThatThrownBy(() -> SmallerMeshes.of(Map.of(SmallerMeshes.SETTING, "1")))
        .hasMessageContaining("names no layout");
  }

  /** Whatever the model: what the job's own layout cuts equally, all others do. */
  @RepeatedTest(50)
  void givenAModelThatIsCut_whenAnyRanksAreLeft_thenItsPartsAreEqualAgain(RepetitionInfo seed) {
    var random = new Random(seed.getCurrentRepetition());
    int[] size = random.ints(4, 1, 7).toArray();
    var model = new ModelDimensions(size[0] * 2, size[1] + random.nextInt(9), size[2] * 4);
    var mesh = Mesh.parse("dp,pp=%d,ep=%d,tp=%d".formatted(size[1], size[2], size[0]));
    var smaller = of(mesh.toString(), 1, "");
    for (int left = 1; left < 3 * mesh.unit(); left++) {
      int ranks = smaller.atMost(left, 1);
      boolean own = left % mesh.unit() == 0;
      assertThat(ranks).as("%s with %d", mesh, left).isEqualTo(own ? left - 1 : left);
      if (ranks > 0 && ranks % mesh.unit() != 0) {
        model.requireFit(smaller.with(ranks).orElseThrow().of(ranks));
      }
    }
  }
}
