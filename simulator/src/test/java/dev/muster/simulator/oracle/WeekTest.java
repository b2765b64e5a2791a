package dev.muster.simulator.oracle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.master.account.TimeClass;
import dev.muster.simulator.drill.Drill;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.Outcome;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * The week of GLM-65B of which 69 % were useful before DLRover: crashed GPUs 14 %, rendezvous that
 * timed out 8.5 %, crashed networks 2.5 %, checkpoints 2.9 %, work done twice 2.3 %. That work and
 * checkpoints every 90 minutes make 5.1 failures, so each took 8.2 hours, which all classes are
 * given here. Nothing is counted twice, so useful is what the slices leave.
 */
@Tag("slow")
class WeekTest {
  private static final double WEEK_MIN = 7 * 24 * 60;
  private static final double FAILURES = 5.1;
  private static final double DOWN = 0.14 + 0.085 + 0.025;
  private static final double CHECKPOINTS = 0.029;
  private static final double REDONE = 0.023;
  private static final double USEFUL = 1 - DOWN - CHECKPOINTS - REDONE; // 0.698

  /** Failures of one class: while the job is down nothing is left to fail. */
  private static String failures(double share) {
    return String.format(
        Locale.ROOT,
        "{ do = agent-kill, every = %.0fs, for = { exactly = %.0fs } }",
        (1 - DOWN) * WEEK_MIN / (FAILURES * share / DOWN) * 60,
        DOWN * WEEK_MIN / FAILURES * 60);
  }

  private static Drill week() {
    double checkpoints = (USEFUL + REDONE) * WEEK_MIN / 90;
    return DrillReader.parse(
        String.format(
            Locale.ROOT,
            """
            horizon = 399d, fleet { nodes = 1, slots = 1 }
            job {
              workers = 1, spares = 0, step = 21600ms, start = 0s, join = 0s, join-per-rank = 0s, restore = 0s
              checkpoint { every = 90m, stall = %.0fms }
            }
            policy.a.start-timeout = 1d
            faults = [%s, %s, %s]
            """,
            CHECKPOINTS * WEEK_MIN / checkpoints * 60e3,
            failures(0.14),
            failures(0.085),
            failures(0.025)));
  }

  private static double mean(List<Outcome> outcomes, ToDoubleFunction<Outcome> share) {
    return outcomes.stream().mapToDouble(share).average().orElseThrow();
  }

  @Test
  void givenTheSlicesOfAWeek_whenPlayed_thenUsefulIsWhatTheyLeave() {
    var drill = week();
    var weeks = OneWorker.seeds(20).mapToObj(seed -> OneWorker.play(drill, seed)).toList();
    assertThat(mean(weeks, outcome -> outcome.account().share(TimeClass.CHECKPOINT)))
        .isCloseTo(CHECKPOINTS, within(0.001));
    assertThat(mean(weeks, outcome -> outcome.account().share(TimeClass.REDONE)))
        .isCloseTo(REDONE, within(0.001));
    assertThat(mean(weeks, Outcome::goodput)).isCloseTo(USEFUL, within(0.005));
    assertThat(mean(weeks, Outcome::goodput)).as("published").isCloseTo(0.69, within(0.02));
  }
}
