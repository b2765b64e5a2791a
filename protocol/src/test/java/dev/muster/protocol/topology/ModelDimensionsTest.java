package dev.muster.protocol.topology;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ModelDimensionsTest {
  private static final ModelDimensions MODEL = new ModelDimensions(12, 4, 8);

  @ParameterizedTest
  @CsvSource({
    "'dp,tp=5', 20, '12 heads cannot be cut equally by tp=5; 4 or 6 would do'",
    "'dp,tp=16', 32, '12 heads cannot be cut equally by tp=16; 12 would do'",
    "'dp,ep=3', 6, '8 experts cannot be cut equally by ep=3; 2 or 4 would do'",
    "'pp=8,dp', 8, '4 layers are too few for pp=8; 4 or fewer stages would do'"
  })
  void givenALayoutThatDoesNotFit_whenAsked_thenOneSentenceSaysWhatWould(
      String mesh, int ranks, String problem) {
    var layout = Mesh.parse(mesh).of(ranks);
    assertThatThrownBy(() -> MODEL.requireFit(layout)).hasMessage(problem);
    assertThatCode(() -> new ModelDimensions(0, 0, 0).requireFit(layout))
        .doesNotThrowAnyException();
  }

  @ParameterizedTest
  @CsvSource({"'dp,tp=6', 12", "'pp=3,dp,tp=2', 12", "'dp,ep=8', 8", "dp, 7"})
  void givenALayoutThatFits_whenAsked_thenItIsTaken(String mesh, int ranks) {
    MODEL.requireFit(Mesh.parse(mesh).of(ranks));
  }
}
