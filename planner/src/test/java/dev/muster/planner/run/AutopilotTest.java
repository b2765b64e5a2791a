package dev.muster.planner.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.planner.run.Autopilot.Limits;
import dev.muster.planner.run.Autopilot.Seen;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;

class AutopilotTest {
  /** A run that obeys the autopilot, and whose step times the test sets. */
  private static final class Run {
    final List<AutopilotChange> changes = new ArrayList<>();
    final Autopilot pilot;
    StepProfile pace;
    double seconds;
    double step;
    long generation = 1;
    int wanted;
    int spares = 1;
    int places;
    int recoveries;
    double promised = 1; // times as fast as the pace says

    Run(StepProfile pace, Limits limits) {
      this.pace = pace;
      this.wanted = pace.ranks().size();
      this.pilot = new Autopilot(limits);
    }

    void play(double length) {
      for (double end = seconds + length; seconds < end; seconds += 5) {
        step += 5 / pace.seconds() * promised;
        pilot
            .see(
                new Seen(
                    seconds, generation, (long) step, wanted, spares, places, recoveries, pace))
            .ifPresent(this::obey);
      }
    }

    private void obey(AutopilotChange change) {
      changes.add(change);
      generation++;
      switch (change) {
        case AutopilotChange.Resize size -> {
          pace = pace.on(size.workers());
          wanted = size.workers();
          spares = size.spares();
        }
        case AutopilotChange.LeaveOut left ->
            left.nodes().forEach(node -> pace = pace.without(node));
        case AutopilotChange.TakeBack back -> pace = StepProfileTest.of(4);
      }
    }
  }

  private static Limits all(int most) {
    return new Limits(1, most, _ -> true, true);
  }

  private static StepProfile onTwoCores(int ranks, double exchange) {
    var all =
        IntStream.range(0, ranks).mapToObj(_ -> new StepProfile.Rank("n0", 0.1, 0.05)).toList();
    return new StepProfile(all, exchange, 2);
  }

  @Test
  void givenMoreWorkersThanCores_whenTheyStep_thenThereAreAsManyAsCores() {
    var run = new Run(onTwoCores(4, 0.02), all(8));
    run.play(300);
    assertThat(run.changes).singleElement().isInstanceOf(AutopilotChange.Resize.class);
    assertThat(run.pace.ranks()).hasSize(2);
    assertThat(run.changes.getFirst().reason())
        .startsWith("2 workers instead of 4: ")
        .contains("steps an hour are expected");
  }

  @Test
  void givenAChangeThatDoesNotPay_whenMeasured_thenItIsTakenBackAndNotTriedAgain() {
    var run = new Run(onTwoCores(4, 0.02), all(4));
    run.play(25);
    assertThat(run.changes).hasSize(1);
    run.promised = 0.5; // another program began
    run.play(600);
    assertThat(run.changes.get(1).reason()).startsWith("4 workers again instead of 2: ");
    var tried = run.changes.stream().map(c -> ((AutopilotChange.Resize) c).workers()).toList();
    assertThat(tried).containsOnlyOnce(2);
  }

  @Test
  void givenASlowNode_whenTheOthersWaitForIt_thenItIsLeftOut() {
    var ranks = new ArrayList<>(StepProfileTest.of(4).ranks());
    ranks.set(7, new StepProfile.Rank("n3", 3, 0.1));
    var run = new Run(StepProfile.of(ranks, 3.3, 8), new Limits(6, 8, _ -> true, true));
    run.play(600);
    assertThat(run.changes).singleElement().isInstanceOf(AutopilotChange.LeaveOut.class);
    var strict = new Run(StepProfile.of(ranks, 3.3, 8), new Limits(8, 8, _ -> true, true));
    strict.spares = 0;
    strict.play(600);
    assertThat(strict.changes).isEmpty(); // its user wants eight
  }

  @Test
  void givenALoss_whenThereIsNoSpare_thenOneIsKeptFromThenOn() {
    var run = new Run(StepProfileTest.of(4), new Limits(8, 8, _ -> true, false));
    run.spares = 0;
    run.play(100);
    assertThat(run.changes).isEmpty();
    run.recoveries = 1;
    run.places = 8;
    run.play(100);
    assertThat(run.changes).isEmpty(); // it would have no place
    run.places = 9;
    run.play(600);
    assertThat(run.changes)
        .singleElement()
        .isEqualTo(
            new AutopilotChange.Resize(
                8,
                1,
                "1 warm spare instead of none: 1 recoveries so far waited for a new process"));
  }

  /** Whatever steps take: it comes to rest, within what is allowed. */
  @RepeatedTest(50)
  void givenAnyRun_whenItSteps_thenChangesEnd(RepetitionInfo seed) {
    var random = new Random(seed.getCurrentRepetition());
    int unit = 1 + random.nextInt(3);
    var limits = new Limits(unit, 12, n -> n % unit == 0, false);
    var run =
        new Run(onTwoCores(unit * (1 + random.nextInt(4)), 0.2 * random.nextDouble()), limits);
    for (int i = 0; i < 40; i++) {
      run.promised = 0.5 + random.nextDouble();
      run.play(60);
    }
    int changes = run.changes.size();
    run.promised = 1;
    run.play(1200);
    assertThat(run.changes.size() - changes).isLessThan(4);
    assertThat(run.changes)
        .allSatisfy(
            change -> assertThat(((AutopilotChange.Resize) change).workers() % unit).isZero());
  }

  private static Run withSlow(int... slowRanks) {
    var ranks = new ArrayList<>(StepProfileTest.of(4).ranks());
    for (int rank : slowRanks) {
      ranks.set(rank, new StepProfile.Rank(ranks.get(rank).node(), 5, 0.1));
    }
    return new Run(StepProfile.of(ranks, 5.3, 8), new Limits(4, 8, n -> n % 4 == 0, true));
  }

  /** Without either one alone nothing is won, and six ranks are no whole copies. */
  @Test
  void givenTwoSlowNodes_whenTheOthersWaitForThem_thenBothRestAndAreTriedAgainLater() {
    var run = withSlow(5, 7);
    run.play(600);
    assertThat(run.changes).hasSize(1);
    assertThat(((AutopilotChange.LeaveOut) run.changes.getFirst()).nodes())
        .containsExactly("n2", "n3");
    run.play(600);
    assertThat(run.changes).hasSize(2);
    assertThat(((AutopilotChange.TakeBack) run.changes.getLast()).nodes())
        .containsExactly("n2", "n3");
  }

  /** Two ranks are faster than three there, whichever they are: that is no fault of a node. */
  @Test
  void givenMoreRanksThanCores_whenOneNodeIsSlow_thenNoOtherIsBlamed() {
    var ranks =
        List.of(
            new StepProfile.Rank("n0", 0.11, 0.11),
            new StepProfile.Rank("n1", 0.115, 0.115),
            new StepProfile.Rank("n2", 0.1, 0.1),
            new StepProfile.Rank("n3", 0.4, 0.4));
    var run = new Run(StepProfile.of(ranks, 0.85, 2), all(4));
    run.spares = 0;
    run.play(30);
    assertThat(((AutopilotChange.LeaveOut) run.changes.getFirst()).nodes()).containsExactly("n3");
  }

  @Test
  void givenFewerStepsWithoutANode_whenNothingFailedMeanwhile_thenOnlyThenItIsTakenBack() {
    for (int failures = 0; failures < 2; failures++) {
      var run = withSlow(7);
      run.play(120);
      assertThat(run.changes).hasSize(1);
      run.promised = 0.1;
      run.recoveries = failures;
      run.play(500);
      assertThat(run.changes)
          .filteredOn(AutopilotChange.TakeBack.class::isInstance)
          .hasSize(1 - failures);
    }
  }
}
