package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A master that was killed while it wrote learns from the nodes what it ordered. */
@Tag("slow")
class TornJournalTest {
  private static final Drill DRILL =
      DrillReader.parse(
          """
          horizon = 20m, fleet { nodes = 8, slots = 3, nodes-per-rack = 2 }
          job { workers = 12, spares = 4, min-workers = 4, step = 100ms }
          faults = [
            { do = crash, every = 20s }, { do = node-down, every = 4m, for = 1m }
            { do = journal-slow, every = 2m, for = 1m, factor = 100 }
            { do = journal-torn, when = recovering, after { exponential = 200ms }, at-most = 20 }
          ]
          """);

  @Test
  void givenAMasterThatDiesWhileItWrites_whenResumed_thenNoInvariantBreaks() {
    for (long seed = 1; seed <= 12; seed++) {
      var outcome = DrillRun.play(DRILL, seed);
      assertThat(outcome.violations()).as("seed=%d %s", seed, outcome.told()).isEmpty();
      assertThat(outcome.end()).as("seed=%d", seed).isEmpty();
      assertThat(outcome.goodput()).as("seed=%d", seed).isGreaterThan(0.6);
    }
  }

  @Test
  void givenTheProductionActors_whenTheirJournalIsTorn_thenTheHistoryIsThatOfTheCores() {
    assertThat(DrillRun.play(DRILL, 1, HostKind.ACTORS)).isEqualTo(DrillRun.play(DRILL, 1));
  }
}
