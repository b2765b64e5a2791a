package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Recovery;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The figures that Muster reports for a script that it restarts as a whole. */
@Tag("scripts")
@Timeout(Await.TEST_SECONDS)
class RestartFiguresTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess run(String python, String steps) {
    return run(true, python, steps);
  }

  private MusterProcess run(boolean elastic, String python, String steps) {
    muster.environment("PYTHON_EXEC", python);
    var script = Torch.script("resumes_by_itself.py").toString();
    var folder = muster.directory().toString();
    return muster.run("--elastic=" + elastic, "--nproc-per-node", "2", script, folder, steps);
  }

  @Test
  void givenScriptThatTellsItsSteps_whenItResumesByItself_thenTheRedoneOnesAreCounted() {
    var run = run(Torch.current(), "told");
    assertThat(run.awaitResult().recoveries())
        .as(run.output())
        .extracting(Recovery::stepsRedone)
        .containsExactly(2L);
    assertThat(run.output())
        .contains("it had reached step 22", "which has made step 21; 2 steps are redone")
        .contains("succeeded: committed 30 steps")
        .doesNotContain("committed steps are redone");
  }

  @Test
  void givenStandIns_whenTheScriptResumesByItself_thenTheSameIsCounted() {
    var run = run(false, Torch.current(), "told");

    assertThat(run.awaitResult().recoveries())
        .as(run.output())
        .extracting(Recovery::stepsRedone)
        .containsExactly(2L);
    assertThat(run.events("worker.exited")).as("only the rank that was killed").hasSize(1);
  }

  @Test
  void givenScriptWhoseStepsAreNotSeen_whenItIsRestarted_thenNoStepIsCounted() {
    var run = run(Torch.oldest(), "untold");
    assertThat(run.awaitResult().recoveries())
        .as(run.output())
        .extracting(Recovery::stepsRedone)
        .containsExactly(Recovery.UNKNOWN);
    assertThat(run.output())
        .contains("restarted the script after ", "succeeded: the script ended on all ranks")
        .doesNotContain("recovered in", "step 0", "committed", " -1 ");
  }
}
