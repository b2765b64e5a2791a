package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.SpecFixtures;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class StopForecastTest {
  private static final long SECOND = 1_000_000_000L;

  private final StopForecast forecast = new StopForecast();
  private boolean managed = true;

  /** A job of 100 steps, with 10 s between SIGTERM and SIGKILL, and 40 s for a stop. */
  private JobSpec job() {
    var worker = SpecFixtures.cpuWorker(managed, List.of("x"), Map.of(), Map.of(), 1 << 20);
    var hang = new JobSpec.Hang(3, 1);
    var job =
        SpecFixtures.unsavedJob(
            "job", 9, 100, 2, 2, 0, true, 3, 10, 0, 0, 1, 1, hang, List.of(), worker);
    return new JobSpec(
        "job",
        9,
        100,
        2,
        2,
        0,
        true,
        3,
        10,
        0,
        0,
        1,
        10 * SECOND,
        40 * SECOND,
        hang,
        List.of(),
        job.checkpoint(),
        job.data(),
        worker,
        job.checks());
  }

  private Optional<String> takes(long step, long seconds) {
    forecast.writes(1, step, 0);
    forecast.writes(1, step, seconds * SECOND / 2); // another rank's shard
    return forecast.committed(1, step, job(), seconds * SECOND);
  }

  @Test
  void givenSlowerAndSlowerCheckpoints_thenItWarnsOnceAndAgainAtTwiceTheTime() {
    assertThat(takes(1, 22)).isEmpty();
    assertThat(takes(2, 25).orElseThrow())
        .contains("step 2 took 25.0 s", "a stop has 30.0 s", "may lose")
        .contains("Raise muster.job.stop-within and the scheduler's grace period to 50s");
    assertThat(takes(3, 49)).isEmpty();
    assertThat(takes(4, 50).orElseThrow()).contains("would lose", "to 100s");
  }

  @Test
  void givenACommandThatSavesOnSigterm_thenItsGracePeriodCountsAndIsNamed() {
    managed = false;
    assertThat(takes(1, 11).orElseThrow()).contains("a stop has 10.0 s", "--shutdown-timeout");
  }

  @Test
  void givenTheLastStepOrAnUnmeasuredOne_thenNothingIsSaid() {
    assertThat(takes(100, 500)).isEmpty();
    assertThat(takes(5, 1)).isEmpty();
    assertThat(forecast.committed(1, 5, job(), 500 * SECOND)).as("ordered again").isEmpty();
    assertThat(forecast.committed(1, 6, job(), 500 * SECOND)).as("of a stop").isEmpty();
  }
}
