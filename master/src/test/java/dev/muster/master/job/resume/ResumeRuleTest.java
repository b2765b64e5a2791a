package dev.muster.master.job.resume;

import static dev.muster.protocol.local.RestoreProblem.MISMATCH;
import static dev.muster.protocol.local.RestoreProblem.OUTAGE;
import static dev.muster.protocol.local.RestoreProblem.RAISED;
import static dev.muster.protocol.local.RestoreProblem.UNREADABLE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.resume.ResumeRule.Decision;
import dev.muster.master.job.resume.ResumeRule.Own;
import dev.muster.master.job.resume.ResumeRule.State;
import dev.muster.protocol.RunId;
import dev.muster.protocol.local.RestoreProblem;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ResumeRuleTest {
  private static State state(long step, RestoreProblem... failures) {
    return new State(step, Stream.of(failures).map(tag -> tag.tagged("the cause")).toList());
  }

  private static Decision decide(long ownStep, State... states) {
    return ResumeRule.decide(List.of(states), Own.at(ownStep), "");
  }

  private static String refusal(Decision decision) {
    assertThat(decision).isInstanceOf(Decision.Refuse.class);
    return ((Decision.Refuse) decision).reason(new RunId("llama"));
  }

  @Test
  void givenNothingSaved_thenTrainingBeginsAtStepZeroOrAtTheOwnCheckpoint() {
    assertThat(decide(0)).isEqualTo(new Decision.FromStepZero());
    assertThat(decide(5)).isInstanceOf(Decision.FromOwnCheckpoint.class);
  }

  @Test
  void givenSoundStates_thenTheNewestWinsAndMusterWinsAmongEquals() {
    assertThat(decide(0, state(80), state(40))).isEqualTo(new Decision.FromState(0));
    assertThat(decide(80, state(80))).isEqualTo(new Decision.FromState(0));
    assertThat(decide(81, state(80))).isInstanceOf(Decision.FromOwnCheckpoint.class);
    assertThat(decide(60, state(80, UNREADABLE), state(40)))
        .isInstanceOf(Decision.FromOwnCheckpoint.class);
  }

  @Test
  void givenFailedLoads_thenTheStateIsTriedAgainBeforeAnOlderOne() {
    assertThat(decide(0, state(80, RAISED), state(40))).isEqualTo(new Decision.FromState(0));
    assertThat(decide(0, state(80, RAISED, RAISED), state(40)))
        .isEqualTo(new Decision.FromState(1));
  }

  @Test
  void givenAnOutage_thenNeitherAnOlderStateNorTheOwnCheckpointIsTaken() {
    assertThat(decide(20, state(80, OUTAGE, OUTAGE, OUTAGE), state(40)))
        .isEqualTo(new Decision.FromState(0));
    assertThat(refusal(decide(20, state(80, OUTAGE, OUTAGE, OUTAGE, OUTAGE), state(40))))
        .contains("[refused]", "from step 80, because the cause");
  }

  @Test
  void givenNoStateLoadsOrFits_thenOnlyTheOwnCheckpointAvoidsTheRefusal() {
    assertThat(refusal(decide(0, state(80, MISMATCH), state(40)))).contains("rewind llama --to 0");
    assertThat(refusal(decide(0, state(80, UNREADABLE)))).contains("verify --deep");
    assertThat(decide(20, state(80, MISMATCH)))
        .isEqualTo(new Decision.FromOwnCheckpoint("the cause"));
  }

  @Test
  void givenStorageThatIsAway_thenOnlyAStateInMemoryIsUsed() {
    assertThat(refusal(ResumeRule.decide(List.of(), Own.at(20), "no route"))).contains("no route");
    assertThat(ResumeRule.decide(List.of(state(80)), Own.NONE, "no route"))
        .isEqualTo(new Decision.FromState(0));
  }

  @Test
  void givenOwnCheckpointsThatWereSetBack_thenTheRefusalNamesTheRewind() {
    assertThat(refusal(ResumeRule.decide(List.of(state(17)), new Own(5, 0, List.of(15L)), "")))
        .contains(
            "[went-back]",
            "from step 15 to step 5",
            "run `muster checkpoints rewind llama --to 0` and repeat the command");
    assertThat(ResumeRule.decide(List.of(state(17)), new Own(0, 3, List.of(15L)), ""))
        .as("a new host may lack the script's checkpoints")
        .isEqualTo(new Decision.FromState(0));
  }

  @Test
  void givenSeveralSeries_thenOnlyACheckpointThatIsNeitherFirstNorNewestWasSetBack() {
    var series = List.of(15L, 20L, 25L);
    for (long step : List.of(3L, 15L, 20L, 25L)) {
      assertThat(ResumeRule.decide(List.of(state(30)), new Own(step, 3, series), ""))
          .isEqualTo(new Decision.FromState(0));
    }
    assertThat(refusal(ResumeRule.decide(List.of(state(30)), new Own(10, 3, series), "")))
        .contains("from step 25 to step 10");
  }

  @Test
  void givenOnlyTheCheckpointWithWhichTheRunBegan_thenItReplacesNoLaterState() {
    var first = new Own(20, 20, List.of());
    assertThat(refusal(ResumeRule.decide(List.of(state(80, MISMATCH)), first, "")))
        .contains("cannot resume from step 80");
    assertThat(ResumeRule.decide(List.of(), first, ""))
        .isInstanceOf(Decision.FromOwnCheckpoint.class);
  }

  /** Some states never load, and each of the others fails at most once by chance. */
  @Test
  void givenRandomFailures_thenTheAttemptsEndAtTheNewestStateThatLoadsOrInARefusal() {
    for (int seed = 0; seed < 5000; seed++) {
      var random = new Random(seed);
      var states = new ArrayList<State>();
      var broken = new ArrayList<RestoreProblem>();
      for (int step = 1 + random.nextInt(60); step > 0; step--) {
        states.add(State.untried(step));
        broken.add(random.nextInt(3) == 0 ? null : random.nextBoolean() ? RAISED : UNREADABLE);
      }
      int restarts = 0;
      Decision decision;
      while ((decision = ResumeRule.decide(states, Own.NONE, ""))
          instanceof Decision.FromState(int index)) {
        var failures = new ArrayList<>(states.get(index).failures());
        var problem = broken.get(index);
        if (problem == null && (!failures.isEmpty() || random.nextBoolean())) {
          assertThat(index).as("seed %d", seed).isEqualTo(broken.indexOf(null));
          break;
        }
        failures.add((problem == null ? RAISED : problem).tagged("the cause"));
        states.set(index, new State(states.get(index).step(), failures));
        restarts += problem == UNREADABLE ? 0 : 1;
      }
      assertThat(decision).as("seed %d", seed).isNotInstanceOf(Decision.FromStepZero.class);
      assertThat(restarts).isLessThanOrEqualTo(ResumeRule.LOADS * ResumeRule.STATES_LOADED);
    }
  }
}
