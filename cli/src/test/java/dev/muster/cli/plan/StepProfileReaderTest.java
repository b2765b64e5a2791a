package dev.muster.cli.plan;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Sample;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class StepProfileReaderTest {
  private static Progress.Rank rank(int number, double forwardMs) {
    return new Progress.Rank(
        number,
        "n%d/0".formatted(number),
        "n" + number,
        1,
        9,
        Map.of("forward", forwardMs, "backward", 40.0, "wait", 30.0, "update", 10.0));
  }

  private static Sample sample(long atMs, RunState state, long generation, long step) {
    return new Sample(atMs, state, generation, step, atMs, 1, 1, List.of(), 0, 0, false);
  }

  @Test
  void givenRanksThatTellTheirSteps_whenRead_thenWaitingIsNobodysWork() throws Exception {
    var progress =
        RunFixtures.calmProgress(
            RunState.RUNNING,
            "",
            1,
            9,
            99,
            1,
            1,
            "",
            2,
            2,
            0,
            0,
            1,
            List.of(rank(0, 60), rank(1, 80)));
    var elsewhere =
        JobSpecReader.read(
            List.of(), Map.of("muster.job.workers", "2", "muster.agents.elsewhere", "true"));
    var pace = StepProfileReader.of(progress, 0.150, elsewhere);
    assertThat(pace.slowest().node()).isEqualTo("n1");
    assertThat(pace.slowest().sharedSeconds()).isCloseTo(0.120, within(1e-9));
    assertThat(pace.slowest().fixedSeconds()).isCloseTo(0.010, within(1e-9));
    assertThat(pace.exchangeSeconds()).isCloseTo(0.020, within(1e-9));
    assertThat(pace.places()).isEqualTo(2);
  }

  @Test
  void givenAHistory_whenRead_thenStepsOfTheNewestGroupCount() {
    var history =
        List.of(
            sample(1_000, RunState.RUNNING, 1, 5),
            sample(2_000, RunState.RUNNING, 1, 500),
            sample(10_000, RunState.RECOVERING, 2, 500),
            sample(11_000, RunState.RUNNING, 2, 510),
            sample(15_000, RunState.RUNNING, 2, 530),
            sample(16_000, RunState.DRAINING, 2, 531));
    assertThat(StepProfileReader.stepSeconds(history)).isCloseTo(0.2, within(1e-9));
    assertThat(StepProfileReader.stepSeconds(history.subList(0, 1))).isNaN();
  }
}
