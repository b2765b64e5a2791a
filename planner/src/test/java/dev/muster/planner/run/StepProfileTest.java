package dev.muster.planner.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class StepProfileTest {
  /** Returns a profile with two ranks per node, which compute for 1 s and update for 0.1 s. */
  static StepProfile of(int nodes) {
    var ranks =
        IntStream.range(0, 2 * nodes)
            .mapToObj(i -> new StepProfile.Rank("n" + i / 2, 1, 0.1))
            .toList();
    return StepProfile.of(ranks, 1.3, 2 * nodes);
  }

  @Test
  void givenFewerRanks_whenTheyShareTheSamples_thenComputingTakesLongerAndUpdatingDoesNot() {
    var half = of(4).on(4);
    assertThat(half.slowest().sharedSeconds()).isCloseTo(2, within(1e-9));
    assertThat(half.slowest().fixedSeconds()).isEqualTo(0.1);
    assertThat(half.exchangeSeconds()).isCloseTo(0.2 * 0.75 / 0.875, within(1e-9));
    assertThat(half.on(8).seconds()).isCloseTo(of(4).seconds(), within(1e-9));
  }

  @Test
  void givenASlowNode_whenItIsGone_thenOthersAreFasterThoughTheyDoMore() {
    var ranks =
        List.of(
            new StepProfile.Rank("a", 1, 0),
            new StepProfile.Rank("b", 1, 0),
            new StepProfile.Rank("c", 3, 0));
    var pace = StepProfile.of(ranks, 3, 3);
    assertThat(pace.without("c").seconds()).isCloseTo(1.5, within(1e-9));
    assertThat(pace.without("a").seconds()).isGreaterThan(4);
  }

  @Test
  void givenMoreRanksThanCores_whenThereAreFewer_thenTheyAreAsFast() {
    var ranks = IntStream.range(0, 4).mapToObj(i -> new StepProfile.Rank("n0", 1, 0.2)).toList();
    var pace = StepProfile.of(ranks, 1.2, 2);
    assertThat(pace.on(2).slowest().sharedSeconds()).isEqualTo(1);
    assertThat(pace.on(2).slowest().fixedSeconds()).isEqualTo(0.1);
    assertThat(pace.on(1).slowest().sharedSeconds()).isEqualTo(2);
  }

  @Test
  void givenANodeThatHasNoRankOrAll_whenLeftOut_thenOneSentenceSaysSo() {
    assertThatThrownBy(() -> of(2).without("n7")).hasMessage("n7 has no rank; there are n0, n1");
    assertThatThrownBy(() -> of(1).without("n0"))
        .hasMessage("all ranks are on n0: without it no rank is left");
  }
}
