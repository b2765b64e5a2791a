package dev.muster.benchmarks.mishaps;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.benchmarks.mishaps.Mishap.Kind;
import dev.muster.benchmarks.mishaps.Mishap.Phase;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** What the default seeds cover, and when a planned mishap happens. */
class PlanTest {
  private final List<Plan> plans = LongStream.rangeClosed(1, 200).mapToObj(Plan::of).toList();

  @Test
  void givenTheDefaultSeeds_whenDrawn_thenEverySetupMishapAndPhaseOccurs() {
    var mishaps = plans.stream().flatMap(plan -> plan.mishaps().stream()).toList();
    assertThat(plans).extracting(Plan::setup).contains(Setup.values());
    assertThat(mishaps).extracting(Mishap::kind).contains(Kind.values());
    assertThat(mishaps).extracting(Mishap::phase).contains(Phase.values());
    assertThat(mishaps).allMatch(mishap -> mishap.step() < Plan.STEPS);
  }

  @Test
  void givenSeed_whenDrawnAgain_thenItHasTheSameOneToThreeMishaps() {
    assertThat(plans)
        .allSatisfy(plan -> assertThat(plan).isEqualTo(Plan.of(plan.seed())))
        .allSatisfy(plan -> assertThat(plan.mishaps()).hasSizeBetween(1, 3));
  }

  @Test
  void givenMishap_whenItsPhaseNeverComes_thenItTakesLaterStepOrTheEnd() {
    var mishap = new Mishap(Kind.EXCEPTION, Phase.SAVE, 10, 0);
    assertThat(mishap.isDue(Phase.SAVE, 0, 8)).isFalse();
    assertThat(mishap.isDue(Phase.SAVE, 1, 12)).isFalse();
    assertThat(mishap.isDue(Phase.SAVE, 0, 12)).isTrue();
    assertThat(mishap.isDue(Phase.STEP, 0, 12)).isFalse();
    assertThat(mishap.isDue(Phase.STEP, 0, 22)).isTrue();
    assertThat(mishap.isDue(Phase.AFTER_LOOP, 0, 0)).isTrue();
  }
}
