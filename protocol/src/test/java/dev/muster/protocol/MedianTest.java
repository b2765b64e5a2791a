package dev.muster.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Comparator;
import java.util.List;
import org.junit.jupiter.api.Test;

class MedianTest {
  @Test
  void givenAnOddCount_thenAllDefinitionsAgree() {
    var values = List.of(9.0, 1.0, 2.0);
    assertThat(List.of(Median.of(values), Median.lower(values), Median.upper(values)))
        .containsOnly(2.0);
  }

  @Test
  void givenAnEvenCount_thenTheyDifferAndTheInputIsUnchanged() {
    double[] values = {4, 1, 3, 2};
    assertThat(Median.of(values)).isEqualTo(2.5);
    assertThat(Median.upper(values)).isEqualTo(3);
    assertThat(Median.lower(List.of(4, 1, 3, 2))).isEqualTo(2);
    assertThat(values).containsExactly(4, 1, 3, 2);
  }

  @Test
  void givenTies_thenTheyKeepTheirOrder() {
    var words = List.of("bb", "a", "aa", "ccc");
    assertThat(Median.upper(words, Comparator.comparingInt(String::length))).isEqualTo("aa");
  }
}
