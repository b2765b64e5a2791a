package dev.muster.master.job.state;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.protocol.job.JobSpec;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What {@code Job} says of the ways between phases is checked when one is entered. */
class PhaseTest {
  private final JobState state =
      new JobState(
          DrivenJob.config(2, 1, 1, JobSpec.Checkpoint.OFF),
          new Fleet(),
          new StepProgress(new LostHolders()));

  @Test
  void givenTheLifeOfAJob_whenItsPhasesFollowTheTable_thenEachIsEntered() {
    for (var next :
        List.of(
            Phase.ORDERED,
            Phase.JOINING,
            Phase.TRAINING,
            Phase.REVOKING,
            Phase.GATHERING,
            Phase.SAVING,
            Phase.ENDING,
            Phase.OVER,
            Phase.GATHERING)) {
      assertThat(state.phase().leadsTo(next)).as(state.phase() + " to " + next).isTrue();
      state.enter(next);
      assertThat(state.phase()).isEqualTo(next);
    }
  }

  @Test
  void givenWaysThatTheTableLacks_whenAsked_thenTheyAreNone() {
    assertThat(Phase.GATHERING.leadsTo(Phase.TRAINING)).isFalse();
    assertThat(Phase.TRAINING.leadsTo(Phase.ORDERED)).isFalse();
    assertThat(Phase.OVER.leadsTo(Phase.TRAINING)).isFalse();
  }
}
