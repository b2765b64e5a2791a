package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.state.JobEvent;
import dev.muster.master.virtual.VirtualEffects;
import dev.muster.protocol.core.Effects;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A job with a limit of a minute, whose master is paused after half of it. */
class PausedTimersTest {
  private final VirtualEffects<JobEvent> effects = new VirtualEffects<>();
  private final List<JobEvent> overdue = new ArrayList<>();
  private final PausedTimers timers = new PausedTimers(this::job, SECOND);

  private void job(JobEvent event, Effects<JobEvent> fx) {
    if (event instanceof JobEvent.SalvageOverdue) {
      overdue.add(event);
      return;
    }
    if (event instanceof JobEvent.Recheck) {
      fx.timer("limit", 60 * SECOND, new JobEvent.SalvageOverdue());
    }
    fx.timer("health", SECOND, new JobEvent.HealthCheck(fx.nowNs() + SECOND));
  }

  @ParameterizedTest
  @CsvSource({"0", "10", "3600"})
  void givenPause_thenTheLimitCountsOnlyTheTimeInWhichTheMasterRan(long seconds) {
    timers.on(new JobEvent.Recheck(), effects);
    effects.advance(30 * SECOND, timers);
    effects.stall(seconds * SECOND);
    effects.advance(29 * SECOND, timers);
    assertThat(overdue).isEmpty();
    effects.advance(2 * SECOND, timers);
    assertThat(overdue).hasSize(1);
    effects.stall(3600 * SECOND);
    effects.advance(100 * SECOND, timers);
    assertThat(overdue).as("a timer that has fired is not armed again").hasSize(1);
  }
}
