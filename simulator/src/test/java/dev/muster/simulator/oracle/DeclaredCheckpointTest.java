package dev.muster.simulator.oracle;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.Recovery;
import dev.muster.simulator.cluster.ClusterListener;
import dev.muster.simulator.drill.BothWays;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.DrillRun;
import dev.muster.simulator.drill.HostKind;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Where groups begin whose state is lost, when declared checkpoints take time to make and to read:
 * results that were found by hand. Training begins 3.0 s after the job, steps take 1 s, the first
 * checkpoint is made after step 120.
 */
@Tag("slow")
class DeclaredCheckpointTest {
  private static final String FLEET = "horizon = 30m, fleet { nodes = 8, slots = 4 }\n";

  private static String job(String checkpoint) {
    return FLEET + "job { workers = 16, spares = 1, checkpoint { " + checkpoint + " } }\n";
  }

  /** First step of each group that trained. */
  private static List<Long> starts(String text) {
    var starts = new ArrayList<Long>();
    var hung = new ArrayList<String>();
    var listener =
        new ClusterListener() {
          @Override
          public void noted(long nowNs, Observation note) {
            if (note.topic().equals("worker.hung") || note.topic().equals("generation.late")) {
              hung.add(nowNs + " " + note.text());
            }
          }

          @Override
          public void trains(long nowNs, long generation, long startStep) {
            starts.add(startStep);
          }
        };
    var drill = DrillReader.parse(text);
    var outcome = DrillRun.play(drill, 1, HostKind.CORE, listener);
    assertThat(outcome.violations()).as(text).isEmpty();
    assertThat(outcome.end()).as(text).isEmpty();
    assertThat(hung).as(text).isEmpty();
    var ways = BothWays.of(drill, 1);
    assertThat(ways.difference()).as(text).isEmpty();
    return starts;
  }

  /** Whatever the moment of the second loss: the state stays lost until a group has read it. */
  @ParameterizedTest
  @CsvSource({
    "663, 600",
    "665.3, 600",
    "667.01, 600",
    "667.1, 600",
    "680, 600",
    "697.2, 600",
    "700, 600",
    "725, 600",
    "830, 720"
  })
  void givenASecondNodeLost_whenTheFirstIsBeingRecoveredFrom_thenTheCheckpointIsReadAgain(
      double second, long last) {
    String checkpoint = "every = 2m, restore = 30s, lost-with = any-member";
    String faults =
        """
        faults = [
          { do = node-down, at = 660s, node = 4, for = 1h }
          { do = node-down, at = %dms, node = 3, for = 1h }
        ]
        """
            .formatted(Math.round(second * 1e3));
    var starts = starts(job(checkpoint) + faults);
    assertThat(starts.getFirst()).isZero();
    assertThat(starts.getLast()).isEqualTo(last);
    assertThat(starts.subList(1, starts.size())).allMatch(step -> step >= 600);
  }

  @Test
  void givenNoCheckpointYet_whenAPartIsLost_thenTrainingBeginsAnew() {
    String crash = "faults = [{ do = crash, at = 90s, node = 3 }]";
    assertThat(starts(job("every = 2m, restore = 30s, lost-with = any-member") + crash))
        .containsExactly(0L, 0L);
    assertThat(starts(job("every = 2m, restore = 30s") + crash)).containsExactly(0L, 86L);
  }

  /**
   * Ranks that stand still for a checkpoint, or read one, do not hang: before, while and after one
   * of them crashes. No other rank is blamed.
   */
  @ParameterizedTest
  @CsvSource({
    "last-holder, 595, 591",
    "last-holder, 604, 600",
    "last-holder, 720, 600",
    "last-holder, 902, 600",
    "last-holder, 910, 606",
    "any-member, 604, 0",
    "any-member, 902, 0",
    "any-member, 904, 600",
    "any-member, 1100, 600"
  })
  void givenLongCheckpoints_whenAMemberCrashes_thenNobodyIsCalledHung(
      String lostWith, long second, long start) {
    String checkpoint = "every = 10m, stall = 5m, restore = 4m, lost-with = " + lostWith;
    String crash = "faults = [{ do = crash, at = %ds, node = 3 }]".formatted(second);
    assertThat(starts(job(checkpoint) + crash)).containsExactly(0L, start);
  }

  @Test
  void givenAPartLost_whenRecovered_thenTheStepsDoneAgainAreTold() {
    String text =
        job("every = 2m, restore = 10s, lost-with = any-member")
            + "faults = [{ do = crash, at = 200s, node = 3 }], expect.never = [lost-steps]";
    var outcome = DrillRun.play(DrillReader.parse(text), 1);
    assertThat(outcome.recoveries())
        .singleElement()
        .satisfies(recovery -> {
          assertThat(recovery.stepsRedone()).isEqualTo(196 - 120);
          assertThat(recovery.kind()).isEqualTo(Recovery.Kind.RESTART);
        });
  }
}
