package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What cannot recover in place continues from memory, or else as under torchrun. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class StepDownTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns toy(String habits) {
    return new FrameworkRuns(muster, "toy_script.py")
        .libraries("pytorch")
        .environment("TOY_HABITS", habits)
        .withoutSpares();
  }

  @Test
  void givenErrorsInMustersOwnCode_whenTheyRecur_thenEachCostsOneLevelAndNoRestart() {
    var runs = toy("faulty").flags("--max-restarts", "0");
    var run = runs.elastic();
    runs.assertSucceeded(run, 0);
    assertThat(runs.results()).hasSize(2);
    assertThat(run.output())
        .contains("new processes continue from the state in memory, because Muster's own code")
        .containsOnlyOnce("as a whole after a failure, because Muster's own code has failed at")
        .doesNotContain("Traceback");
  }

  @ParameterizedTest
  @ValueSource(strings = {"faulty-at-end", "deaf-at-end"})
  void givenErrorInMustersOwnCode_whenTheScriptHasEnded_thenTheRunSucceedsAndSaysSo(String habit) {
    var runs = toy(habit).flags("--max-restarts", "0");
    var run = runs.elastic();
    runs.assertSameAsTorchrun(run);
    assertThat(run.output()).contains("after the script had ended, Muster's own code has failed");
  }

  @Test
  void givenSurvivorWhoseErrorReadsLikeLostPeer_whenGroupsBringNoStep_thenItIsReplaced() {
    var runs = toy("stale");
    var run = runs.elastic("1@step=5");
    runs.assertSucceeded(run, 1);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output()).contains("without a step, the last with RuntimeError: Connection");
  }

  @Test
  void givenSurvivorThatCannotReachTheStore_whenTheFirewallOpens_thenItsStateIsKept() {
    var runs = toy("firewall");
    var run = runs.elastic("1@step=5");
    var result = runs.assertSucceeded(run, 1);
    runs.assertSameAsTorchrun(run);
    assertThat(result.recoveries().getFirst().stepsRedone()).isZero();
    assertThat(run.output()).containsOnlyOnce("rank 0 keeps trying").contains("No route to host");
  }

  @Test
  void givenGroupThatIsGoneBeforeTraining_whenRankIsKilled_thenAllRunTheScriptAgain() {
    var runs = toy("passing-group");
    var run = runs.elastic("1@step=5");
    var result = runs.assertSucceeded(run, 1);
    assertThat(result.recoveries().getFirst().stepsRedone()).isZero();
    assertThat(run.output())
        .containsOnlyOnce("from the last step, because the script creates process groups");
  }

  @Test
  void givenStateThatCannotBeCarried_whenRankIsKilled_thenTheRunStopsAsAnnouncedAndKeepsItsState() {
    var runs =
        new FrameworkRuns(muster, "lightning_habits.py")
            .environment("HAS_GENERATOR", "1")
            .withoutSpares();
    var run = runs.elastic("1@step=9");
    assertKeepsItsState(run, "a recovery cannot restore `Model.decays`");
    assertThat(run.output()).contains("after a failure the run stops, unless the script has");
  }

  /** The checkpoint is from the middle of an epoch, and was written before the step down. */
  @Test
  void givenStateThatCannotBeCarried_whenTheScriptHasCheckpoints_thenItResumesFromTheNewest() {
    var runs =
        new FrameworkRuns(muster, "lightning_resumes.py")
            .environment("HAS_GENERATOR", "1")
            .withoutSpares();
    var run = runs.elastic("1@step=16");
    assertThat(runs.assertSucceeded(run, 1).steps()).isEqualTo(20);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output())
        .contains("cannot restore `Regression.calls`", "resumes from its own checkpoint")
        .contains("2 steps are redone", "skipped the 4 batches");
  }

  /** A restart at the lower level would begin at step 0. */
  private static void assertKeepsItsState(MusterProcess run, String cause) {
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isEqualTo(93);
    assertThat(result.checkpointStep()).isBetween(8L, 9L);
    assertThat(result.reason())
        .contains("cannot resume from step " + result.checkpointStep(), cause);
  }

  @Test
  void givenErrorThatOnlyFollowsRecoveries_whenItRecurs_thenTheRunStopsAndKeepsItsState() {
    var runs =
        new FrameworkRuns(muster, "lightning_habits.py")
            .environment("HAS_UNSEEN_STATE", "1")
            .withoutSpares();
    var run = runs.elastic("1@step=9");
    assertKeepsItsState(run, "each recovery has ended with KeyError: 'SEEN'");
  }

  @Test
  void givenLoopWithoutFramework_whenRankIsKilled_thenItsStepsAndTheLostOnesAreCounted() {
    var runs = new FrameworkRuns(muster, "plain_loop.py").libraries("pytorch").withoutSpares();
    var run = runs.elastic("1@step=15");
    assertThat(runs.assertSucceeded(run, 1).steps()).isEqualTo(20);
    assertThat(run.output())
        .contains("ended with SIGKILL after step 15")
        .containsPattern("begins again at step 0 and has lost 1[56] steps");
  }
}
