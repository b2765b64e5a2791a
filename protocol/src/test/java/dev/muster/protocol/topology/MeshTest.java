package dev.muster.protocol.topology;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MeshTest {
  @Test
  void givenAnAxisWithoutASize_whenRanksComeAndGo_thenItTakesThem() {
    var mesh = Mesh.parse("replicate, shard = 2");
    assertThat(mesh.unit()).isEqualTo(2);
    assertThat(mesh.elastic()).isTrue();
    assertThat(mesh.of(6)).hasToString("shard2 × replicate3");
    assertThat(mesh.of(2)).hasToString("shard2 × replicate1");
    assertThatThrownBy(() -> mesh.of(5))
        .hasMessage(
            "5 ranks cannot be cut into replicate,shard=2, which takes a multiple of 2; "
                + "4 or 6 would do");
  }

  @Test
  void givenSizesForAll_whenTheNumberOfRanksIsAnother_thenItSaysHowToLeaveOneOpen() {
    var mesh = Mesh.parse("dp=2,tp=2");
    assertThat(mesh.of(4)).isEqualTo(Topology.slowestFirst(new Axis("dp", 2), new Axis("tp", 2)));
    assertThatThrownBy(() -> mesh.of(6))
        .hasMessage(
            "the layout dp=2,tp=2 has 4 ranks, not 6; an axis without a size takes the remaining "
                + "ranks: dp,tp=2");
  }

  @ParameterizedTest
  @CsvSource({
    "'dp,tp', 'one axis at most is without a size, and takes the ranks that are left: dp,tp'",
    "'dp,tp=x', 'expected NAME=SIZE, such as tp=2: tp=x'",
    "'dp,tp=0', 'expected NAME=SIZE, such as tp=2: tp=0'",
    "'dp=2,dp=2', 'an axis is named twice: dp'",
    "'', 'an axis needs a name of letters, digits, - and _: name='"
  })
  void givenWhatIsNoLayout_whenRead_thenOneSentenceSaysWhy(String text, String problem) {
    assertThatThrownBy(() -> Mesh.parse(text)).hasMessage(problem);
  }
}
