package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.Recovery;
import dev.muster.simulator.cluster.ClusterListener;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The master's remedies for faults that end no process. */
@Tag("slow")
@Tag("gate")
class SilentFaultsTest {
  private final List<String> topics = new ArrayList<>();
  private final List<Observation> anomalies = new ArrayList<>();

  private Outcome play(int workers, long seed, String faults) {
    var drill =
        DrillReader.parse(
            """
            horizon = 3m, fleet { nodes = 2, slots = 3 }
            job { workers = %d, min-workers = 2, spares = 1, step = 500ms }
            job.checkpoint { memory-every = 20, copies = 2, copy = 10s, persist = 30s }
            job.checkpoint.bytes-per-rank = 1MiB
            faults = [%s]
            """
                .formatted(workers, faults));
    var listener =
        new ClusterListener() {
          @Override
          public void noted(long nowNs, Observation note) {
            if (note.topic().matches("anomaly\\..*|device\\.barred|result\\.in-doubt")) {
              topics.add(note.topic().replace("anomaly.", ""));
              anomalies.add(note);
            }
          }
        };
    var outcome = DrillRun.play(drill, seed, HostKind.CORE, listener);
    assertThat(outcome.violations()).as("seed %d: %s", seed, outcome.told()).isEmpty();
    return outcome;
  }

  private static List<Long> redone(Outcome outcome) {
    return outcome.recoveries().stream().map(Recovery::stepsRedone).toList();
  }

  @Test
  void givenFlippedReplica_whenTheNextSnapshotIsDue_thenItIsNamedAndAllRollBack() {
    var outcome = play(4, 1, "{ do = replica-flip, at = 1m, draw = 2 }");
    assertThat(topics).containsExactly("replicas-differ");
    assertThat((List<?>) anomalies.getFirst().fields().get("ranks")).hasSize(1);
    assertThat(redone(outcome)).containsExactly(20L);
  }

  @Test
  void givenFlippedReplica_whenAnotherRankDies_thenItIsFoundBeforeItIsCopied() {
    play(
        4,
        1,
        "{ do = replica-flip, at = 1m, node = 0 }, { do = member-crash, at = 61s, node = 1 }");
    assertThat(topics).containsExactly("replicas-differ");
    assertThat((Long) anomalies.getFirst().fields().get("step") % 20).isNotZero();
  }

  @Test
  void givenTwoReplicas_whenOneFlips_thenTheRecomputationBlamesIt() {
    play(2, 1, "{ do = replica-flip, at = 1m }");
    assertThat(topics).containsExactly("replicas-differ", "device-wrong");
  }

  @Test
  void givenFaultyDevice_whenWrongTwice_thenItIsBarredAndNoCommittedStepIsRedone() {
    var outcome = play(4, 1, "{ do = faulty-device, at = 1m }");
    assertThat(topics)
        .containsExactly(
            "step-suspect", "device-wrong", "step-suspect", "device-wrong", "device.barred");
    assertThat(redone(outcome)).isNotEmpty().allMatch(steps -> steps == 0);
  }

  @Test
  void givenSpikeBadBatchMismatchAndReload_whenPlayed_thenEachIsRecordedAndTrainingContinues() {
    var outcome =
        play(
            4,
            1,
            """
            { do = bad-batch, at = 30s }, { do = loss-spike, at = 70s }
            { do = collective-mismatch, at = 100s }, { do = reload, at = 130s }
            """);
    assertThat(topics)
        .containsExactly("batch-skipped", "loss-spike", "collective-mismatch", "reload");
    assertThat(outcome.end()).isEmpty();
    assertThat(outcome.goodput()).isGreaterThan(0.6);
  }

  static LongStream seeds() {
    return LongStream.rangeClosed(1, Long.getLong("muster.seeds", 8));
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenSilentFaultsAmidCrashes_whenPlayed_thenNoInvariantBreaks(long seed) {
    var outcome =
        play(
            2 + (int) (seed % 3),
            seed,
            """
            { do = replica-flip, every = 40s }, { do = wrong-gradient, every = 1m }
            { do = faulty-device, every = 3m }, { do = bad-batch, every = 2m }
            { do = reload, every = 3m }, { do = crash, every = 1m }
            { do = master-kill, every = 2m }, { do = node-down, every = 5m, for = 20s }
            { do = crash, when = recovering, after = 10ms, at-most = 2 }
            """);
    assertThat(outcome.end()).isEmpty();
  }

  @Test
  void givenNoSnapshotsOrNoReplicas_whenRead_thenTheFaultIsRefused() {
    var flip = "faults = [{ do = replica-flip, at = 1m }]";
    assertThatThrownBy(() -> DrillReader.parse(flip)).hasMessageContaining("needs snapshots");
    var sharded = flip + ", job.checkpoint { memory-every = 5, sharded = true }";
    assertThatThrownBy(() -> DrillReader.parse(sharded)).hasMessageContaining("replicated state");
  }
}
