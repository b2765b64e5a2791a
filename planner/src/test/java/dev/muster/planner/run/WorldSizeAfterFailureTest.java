package dev.muster.planner.run;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Random;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;

class WorldSizeAfterFailureTest {
  private static final double NEVER = Double.POSITIVE_INFINITY;

  @Test
  void givenNoOtherNode_whenOneIsLost_thenTheOthersGoOnAndItSaysWhy() {
    var loss = WorldSizeAfterFailure.of(StepProfileTest.of(4), "n3", 0, _ -> true, 1, 600);
    assertThat(loss.ways().getFirst().ranks()).isEqualTo(6);
    assertThat(loss.words())
        .isEqualTo(
            "continue with 6 of 8 ranks, which makes 2,676 steps in the next hour; waiting 2,307");
  }

  @Test
  void givenSpares_whenANodeIsLost_thenTheyTakeItsPlace() {
    var loss = WorldSizeAfterFailure.of(StepProfileTest.of(4), "n3", 2, _ -> true, 1, 600);
    assertThat(loss.ways().getFirst().ranks()).isEqualTo(8);
    assertThat(loss.words()).contains("spares take over");
  }

  /** Copies of a model that four ranks hold. */
  @Test
  void givenRanksThatHoldAModelTogether_whenANodeIsLost_thenWholeCopiesGoOn() {
    var loss =
        WorldSizeAfterFailure.of(StepProfileTest.of(4), "n3", 0, ranks -> ranks % 4 == 0, 1, NEVER);
    assertThat(loss.ways().getFirst().ranks()).isEqualTo(4);
    var alone =
        WorldSizeAfterFailure.of(StepProfileTest.of(4), "n3", 0, ranks -> ranks == 8, 1, 60);
    assertThat(alone.ways().getFirst().ranks()).isZero();
  }

  /** Whatever the run: no way that is possible makes more steps than the one that is chosen. */
  @RepeatedTest(50)
  void givenAnyRun_whenANodeIsLost_thenTheChoiceIsTheBestOfAll(RepetitionInfo seed) {
    var random = new Random(seed.getCurrentRepetition());
    int nodes = 2 + random.nextInt(20);
    int unit = 1 + random.nextInt(4);
    int spares = random.nextInt(4);
    double back = random.nextBoolean() ? NEVER : 3600 * random.nextDouble();
    var loss =
        WorldSizeAfterFailure.of(
            StepProfileTest.of(nodes), "n1", spares, ranks -> ranks % unit == 0, 2, back);
    var ways = loss.ways();
    assertThat(ways).allMatch(way -> way.steps() <= ways.getFirst().steps());
    assertThat(ways).allMatch(way -> way.ranks() <= Math.min(2 * nodes, 2 * nodes - 2 + spares));
    assertThat(ways)
        .filteredOn(way -> way.ranks() < 2 * nodes)
        .allMatch(way -> way.ranks() % unit == 0);
    assertThat(loss.words()).contains(" steps in the next hour");
  }
}
