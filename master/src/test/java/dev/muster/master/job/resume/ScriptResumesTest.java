package dev.muster.master.job.resume;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.resume.ResumeRule.State;
import dev.muster.protocol.message.ToMaster.ResumeAsked;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ScriptResumesTest {
  /** Muster has step 17. The script began at step 3, and has saved step 15. */
  @ParameterizedTest
  @CsvSource({
    "'', 5, Refuse",
    "in_place in_memory, 5, Refuse",
    "accepts_changes, 5, FromState",
    "has_trained, 5, FromState",
    "accepts_changes, 18, FromOwnCheckpoint",
    "has_trained in_memory, 18, FromOwnCheckpoint",
    "has_trained in_place, 18, FromOwnCheckpoint",
    "in_place in_memory, 18, FromOwnCheckpoint",
    "has_trained in_place in_memory, 18, FromState",
    "has_trained in_place in_memory, 19, FromOwnCheckpoint"
  })
  void givenTheSignsOfRanks_thenTheOwnCheckpointCountsOnlyWhereItShould(
      String names, long ownStep, String expected) {
    var signs = List.of(names.split(" "));
    var asked = new ResumeAsked(null, 1, 17, ownStep, 3, List.of(15L), 0, signs, "", "", null);
    var own = ScriptResumes.ownOf(asked, Sign.named(signs));

    var decision = ResumeRule.decide(List.of(State.untried(17)), own, "");

    assertThat(decision.getClass().getSimpleName()).isEqualTo(expected);
  }
}
