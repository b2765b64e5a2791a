package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Scripts under {@code --elastic} whose framework has an adapter that an entry point names. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class UnchangedScriptTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns toy(String habits) {
    return new FrameworkRuns(muster, "toy_script.py").environment("TOY_HABITS", habits);
  }

  @Test
  void givenKillsBeforeDuringAndAfterTraining_whenRecovered_thenItEndsAsUnderTorchrun() {
    var runs = toy("main twice");
    var run = runs.elastic("1@loading", "1@step=5", "0@step=12", "1@step=33");
    var result = runs.assertSucceeded(run, 4);
    runs.assertSameAsTorchrun(run);
    assertThat(result.recoveries()).extracting(recovery -> recovery.stepsRedone()).containsOnly(0L);
    assertThat(runs.processesOf(0)).as("the first, a new one, one for the end").hasSize(3);
    assertThat(run.output())
        .contains("with a warm spare; training resumes from step 5")
        .containsOnlyOnce("a recovery of rank 0 waits until a new process has run the script")
        .containsOnlyOnce("the script trains a second time")
        .doesNotContain(" failed with ", "all ranks run the script again");
  }

  @Test
  void givenSeedsByRank_whenTheGroupShrinks_thenTheRanksRunTheScriptAgainAndKeepTheirStep() {
    var runs = toy("ranked").ranks(3).withoutSpares().flags("--min-workers", "2", "--no-replace");
    var run = runs.elastic("0@step=5");
    var result = runs.assertSucceeded(run, 1);
    assertThat(result.recoveries().getFirst().stepsRedone()).isZero();
    assertThat(runs.results()).hasSize(2);
    assertThat(run.output())
        .containsOnlyOnce("the ranks run the script again for a world size of 2, because line")
        .contains("training resumes from step 5 with 2 workers")
        .doesNotContain("the first world size was 2");
  }

  @Test
  void givenAnUnknownVersionOfTheFramework_whenRankIsKilled_thenTheScriptIsRestartedAsWhole() {
    var runs = toy("steps").environment("TOY_VERSION", "2").withoutSpares();
    var run = runs.elastic("1@step=5");
    assertThat(runs.assertSucceeded(run, 1).steps()).isEqualTo(30);
    assertThat(runs.processesOf(0)).hasSize(2);
    assertThat(runs.results()).hasSize(2);
    assertThat(run.output())
        .containsOnlyOnce("as a whole after a failure, because the adapter does not know toy 2")
        .doesNotContain(" failed with ");
  }
}
