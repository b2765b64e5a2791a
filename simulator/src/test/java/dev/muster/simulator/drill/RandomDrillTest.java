package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Random clusters, policies and faults: a slice of {@code ./muster bench seeds}. */
@Tag("slow")
class RandomDrillTest {
  /**
   * Each found a fault: committed steps given up because a lost node that held them was forgotten
   * too early (115, 225), a pace that changed what an ended group had done (359), a lease that
   * ended charged as the user's error (403), the only node that holds the newest step left out
   * before its lease had ended, because orders did not reach it (47), a spare that alone held steps
   * not taken into the group (331), steps of a lost node forgotten before its lease had ended
   * (939), a node that left in order, did not hear the answer and alone held the newest step not
   * waited for (205983), workers that were left out for their node did not answer, and that held
   * the newest step when all others who did were gone (301556, 521803), a spare with steps on a
   * node that had not registered with the new master (530339), and in the simulator, workers that
   * were taken for still being in an older group than they were (219).
   */
  @ParameterizedTest
  @ValueSource(longs = {47, 115, 219, 225, 331, 359, 403, 939, 205983, 301556, 521803, 530339})
  void givenASeedThatFoundAFault_whenPlayed_thenItIsMended(long seed) {
    holds(asItWasFound(seed), seed);
  }

  @Test
  void givenRandomDrills_whenPlayed_thenEveryInvariantHolds() {
    for (long seed = 1; seed <= 40; seed++) {
      holds(RandomDrill.of(seed), seed);
    }
  }

  /**
   * The workers of an agent that leaves were charged as trainers that return early (191), orders of
   * links long gone as the user's error (1189), one hung process three times, as the node that was
   * to kill it was given up and came back (211889), twice, and once more after steps that were
   * committed meanwhile and lost (207385).
   */
  @ParameterizedTest
  @ValueSource(longs = {191, 1189, 207385, 211889})
  void givenASeedThatEndedTheJob_whenPlayed_thenItGoesOn(long seed) {
    assertThat(holds(asItWasFound(seed), seed).end()).isEmpty();
  }

  /**
   * Found with rare ways: a worker that went on to train while its node was given up taken for
   * holding what its node told when it registered.
   */
  @Test
  void givenASeedThatFoundAFaultOnRareWays_whenPlayed_thenItIsMended() {
    holds(RandomDrill.of(406312), 406312);
  }

  private static final String HANGS =
      """
      drill = hangs
      phases { safety = 300s, liveness = 300s }
      fleet { nodes = 6, slots = 5 }
      job { workers = 4, min-workers = 1, spares = 0, step = 1905ms, start = 4742ms }
      expect { never = [violation, unprovoked-end] }
      faults = [{ do = hang, every = 2s }]
      """;

  /** Some of the seeds hang the same step three times in a row: such a job is to end. */
  @Test
  void givenHangsWithoutEnd_whenPlayed_thenAJobThatMakesNoProgressEndsAsItShould() {
    var drill = DrillReader.parse(HANGS);
    var ends = LongStream.rangeClosed(1, 20).mapToObj(seed -> holds(drill, seed).end()).toList();
    assertThat(ends)
        .anyMatch(end -> end.contains("no progress: the same failure occurred at step="));
  }

  /** Without rare ways, which came later and would make another history of it. */
  private static Drill asItWasFound(long seed) {
    return DrillReader.parse(RandomDrill.text(seed) + "buggify = none");
  }

  private static Outcome holds(Drill drill, long seed) {
    var outcome = DrillRun.play(drill, seed);
    assertThat(Verdict.of(drill, outcome).broken())
        .as("replay: ./muster bench seeds --from %d --count 1 --verbose", seed)
        .isEmpty();
    return outcome;
  }
}
