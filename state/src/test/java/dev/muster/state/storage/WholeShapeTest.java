package dev.muster.state.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class WholeShapeTest {
  private static final TensorSpec PART = new TensorSpec("w", ElementType.F32, List.of(500L, 512L));
  private static final String TEXT = "1000,512@500,0";

  @Test
  void givenThePlaceOfOnePart_whenParsed_thenItHasTheWholeShapeAndTheBounds() throws Exception {
    var whole = WholeShape.parse(PART, TEXT);

    assertThat(whole.shape()).containsExactly(1000, 512);
    assertThat(whole.bounds(PART)).isDeepEqualTo(new long[][] {{500, 1000}, {0, 512}});
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "@", "1000,512@501,0", "1000@500", "1000000000000000000,512@0,0"})
  void givenNoPlaceWithinTheTensor_whenParsed_thenTheMessageHasTheText(String text) {
    assertThatThrownBy(() -> WholeShape.parse(PART, text))
        .isInstanceOf(DamagedCheckpointException.class)
        .hasMessageEndingWith("actual=" + text);
  }

  @Test
  void givenMutatedTexts_whenParsed_thenExactlyThoseOfTheGrammarAreAccepted() throws Exception {
    var random = new Random(1);
    int accepted = 0;
    for (int round = 0; round < 5000; round++) {
      var text = mutated(random);
      long[] expected = numbers(text);
      if (expected.length == 0) {
        assertThatThrownBy(() -> WholeShape.parse(PART, text), text)
            .isInstanceOf(DamagedCheckpointException.class);
      } else {
        var whole = WholeShape.parse(PART, text);
        assertThat(whole.shape()).as(text).containsExactly(expected[0], expected[1]);
        assertThat(whole.offset()).as(text).containsExactly(expected[2], expected[3]);
        accepted++;
      }
    }
    assertThat(accepted).isBetween(100, 4900);
  }

  private static String mutated(Random random) {
    var text = new StringBuilder(TEXT);
    var letters = "0123456789,,@@- ٣";
    for (int left = 1 + random.nextInt(3); left > 0; left--) {
      int at = random.nextInt(text.length());
      var letter = "" + letters.charAt(random.nextInt(letters.length()));
      text.replace(at, at + random.nextInt(2), letter.repeat(random.nextInt(3)));
    }
    return text.toString();
  }

  /** Returns no numbers if the text is no valid place for the part. */
  private static long[] numbers(String text) {
    if (!text.matches("\\d{1,18},\\d{1,18}@\\d{1,18},\\d{1,18}")) {
      return new long[0];
    }
    long[] all = Arrays.stream(text.split("[,@]")).mapToLong(Long::parseLong).toArray();
    return all[2] + 500 <= all[0] && all[3] + 512 <= all[1] ? all : new long[0];
  }
}
