package dev.muster.benchmarks.overhead;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.benchmarks.overhead.OverheadReport.Pair;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RatioTest {
  @Test
  void equalsStudentsIntervalWhenTheDivisorIsConstant() {
    var ratio = Ratio.of(List.of(9.0, 10.0, 11.0), value -> value, _ -> 10);
    assertThat(ratio.margin()).isCloseTo(0.4303 / Math.sqrt(3), within(1e-6));
    assertThat(ratio).hasToString("1.000 [0.752, 1.248]");
  }

  @Test
  void rareCostCountsInTheRatioButNotInTheMedian() {
    var ratio = Ratio.of(List.of(1.0, 1.0, 1.0, 3.0), value -> value, _ -> 1);
    assertThat(ratio.value()).isEqualTo(1.5);
    assertThat(ratio.median()).isEqualTo(1);
  }

  @Test
  void coversTheTruthNineteenTimesInTwentyOnDriftingMachines() {
    var random = new Random(1);
    for (int count : new int[] {3, 10, 40}) {
      int covered = 0;
      for (int trial = 0; trial < 4000; trial++) {
        var pairs =
            random
                .doubles(count, 1, 1.4)
                .mapToObj(speed ->
                    new Pair(
                        speed * random.nextGaussian(1, 0.03),
                        speed * random.nextGaussian(1.02, 0.03)))
                .toList();
        var ratio = Ratio.of(pairs, Pair::candidate, Pair::baseline);
        covered += ratio.low() <= 1.02 && 1.02 <= ratio.high() ? 1 : 0;
      }
      assertThat(covered / 4000.0).as("%d pairs", count).isBetween(0.935, 0.965);
    }
  }

  @Test
  void decidesOnlyWithTheWholeInterval() {
    var ratio = new Ratio(1.02, 0.015, 1.02);
    assertThat(Stream.of(1.0, 1.01, 1.03, 1.04).map(ratio::verdict))
        .containsExactly("missed", "undecided", "undecided", "met");
    assertThat(Ratio.of(List.of(0.5), value -> value, _ -> 1).verdict(1)).isEqualTo("undecided");
  }
}
