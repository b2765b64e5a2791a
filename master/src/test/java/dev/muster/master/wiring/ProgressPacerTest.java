package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunState;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ProgressPacerTest {
  private final List<Long> steps = new ArrayList<>();
  private final ProgressPacer pacer = new ProgressPacer(progress -> steps.add(progress.step()));

  private void offerEverySecond(int ranks) {
    var all = Collections.nCopies(ranks, new Progress.Rank(0, "n/0", "n", 1, 1, Map.of()));
    for (long step = 0; step < 7; step++) {
      var progress =
          RunFixtures.calmProgress(RunState.RUNNING, "", 1, step, 9, 1, 1, "", 1, 1, 0, 0, 0, all);
      pacer.offer(RunState.RUNNING, () -> progress, step * 1_000_000_000L);
    }
  }

  @Test
  void givenAScript_whenNothingChanges_thenEveryFourthSnapshotIsReported_andAChangeAtOnce() {
    var ofScript = new ProgressPacer(progress -> steps.add(progress.step()), true);
    for (long beat = 0; beat < 7; beat++) {
      var now =
          RunFixtures.calmProgress(
              RunState.RUNNING, "", 1, beat / 6, 9, 1, 1, "", 1, 1, 0, 0, 0, List.of());
      ofScript.news();
      ofScript.offer(RunState.RUNNING, () -> now, beat * 500_000_000L);
    }
    assertThat(steps).containsExactly(0L, 0L, 1L);
  }

  @Test
  void givenAScript_whenNoEventHasCome_thenOnlyRepeatsAndTheLastSnapshotAreBuilt() {
    var ofScript = new ProgressPacer(progress -> steps.add(progress.step()), true);
    for (long beat = 0; beat < 7; beat++) {
      var now =
          RunFixtures.calmProgress(
              RunState.RUNNING, "", 1, beat, 9, 1, 1, "", 1, 1, 0, 0, 0, List.of());
      ofScript.offer(RunState.RUNNING, () -> now, beat * 500_000_000L);
    }
    ofScript.flush();
    assertThat(steps).containsExactly(0L, 4L, 6L);
  }

  @Test
  void givenASmallJob_whenItPublishes_thenEverySnapshotIsReportedOnce() {
    offerEverySecond(2000);
    pacer.flush();
    assertThat(steps).containsExactly(0L, 1L, 2L, 3L, 4L, 5L, 6L);
  }

  @Test
  void givenALargeJob_whenItsStateChanges_thenThatIsReportedAtOnce() {
    offerEverySecond(16_384);
    var last =
        RunFixtures.calmProgress(
            RunState.DRAINING, "", 1, 7, 9, 1, 1, "", 1, 1, 0, 0, 0, List.of());
    pacer.offer(last.state(), () -> last, 6_000_000_001L);
    assertThat(steps).containsExactly(0L, 4L, 7L);
  }

  @Test
  void givenALargeJob_whenItPublishesAndEnds_thenFewAreReportedButAlwaysTheLast() {
    offerEverySecond(16_384);
    pacer.flush();
    assertThat(steps).containsExactly(0L, 4L, 6L);
  }
}
