package dev.muster.cli.console;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunState;
import java.util.List;
import org.junit.jupiter.api.Test;

class ProgressLineTest {
  @Test
  void givenStart_whenShown_thenOnlyWhatItWaitsFor() {
    assertThat(ProgressLine.text(waiting(0, 0, ""))).isEqualTo("waiting for workers");
    assertThat(ProgressLine.plainCommand(waiting(2, 1, "; node n1 is slow: matmul"), 1))
        .isEqualTo(
            "waiting for workers: 1 ready (at least 2 needed), 2 starting;"
                + " node n1 is slow: matmul");
  }

  @Test
  void givenStart_whenOnlyCountsChange_thenItAwaitsTheSame() {
    assertThat(ProgressLine.awaited(waiting(0, 0, "")))
        .isEqualTo(ProgressLine.awaited(waiting(2, 1, "")))
        .isNotEqualTo(ProgressLine.awaited(waiting(2, 1, "; node n1 is slow: matmul")));
  }

  @Test
  void givenNoLossAndNoThroughput_whenShown_thenTheyAreLeftOut() {
    assertThat(ProgressLine.text(progress(RunState.RUNNING, "training")))
        .isEqualTo("step 0/300  generation 1  workers 2/2");
    assertThat(ProgressLine.plainCommand(progress(RunState.RUNNING, "running"), 7))
        .isEqualTo("running 7 s  generation 1  workers 2/2");
  }

  @Test
  void givenRestartedCommand_whenSummarised_thenItsRestartsAreCounted() {
    var result =
        RunFixtures.calmResult(
            RunState.SUCCEEDED, 0, "", 0, 3, Double.NaN, "", null, null, null, List.of(), 0);
    assertThat(Summary.lines(result, 0, "runs/r1", false))
        .containsExactly("succeeded", "  restarts            2", "  files               runs/r1");
  }

  private static Progress waiting(int starting, int ready, String remark) {
    return progress(
        RunState.FORMING,
        "waiting for workers: %d starting; below minimum: minWorkers=2 usable=%d present=%d%s"
            .formatted(starting, ready, ready, remark));
  }

  private static Progress progress(RunState state, String detail) {
    return RunFixtures.calmProgress(
        state, detail, 1, 0, 300, Double.NaN, 0, "samples", 2, 2, 0, 0, 0, null);
  }
}
