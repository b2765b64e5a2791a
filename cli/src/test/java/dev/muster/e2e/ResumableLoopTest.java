package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A script's own loop in {@code muster.resumable} ends as it does under torchrun. */
@Tag("resumes")
@Timeout(Await.TEST_SECONDS)
class ResumableLoopTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns runs(String line) {
    return new FrameworkRuns(muster, "any_loop.py", line.split(" "))
        .libraries("pytorch")
        .environment(
            "PYTHONPATH", FrameworkRuns.SCRIPTS + ":" + Path.of("../python").toAbsolutePath())
        .withoutSpares()
        .flags("-Dmuster.checkpoint.memory-every=4");
  }

  private void assertResumes(FrameworkRuns runs) {
    var run = runs.elastic("1@step=7", "0@step=15");

    assertThat(runs.assertSucceeded(run, 2).steps()).isEqualTo(24);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output())
        .contains("resumed from the snapshot of step 4", "resumed from the snapshot of step 12")
        .doesNotContain("in doubt", "no snapshots are taken");
  }

  @ParameterizedTest
  @RoutineCases({1, 3, 4})
  @ValueSource(
      strings = {
        "epochs zero",
        "only_epochs ddp",
        "fetches_ahead own",
        "counts fsdp",
        "module tp",
        "two_optimizers ddp"
      })
  void givenLoop_whenRanksDie_thenItResumesFromMemoryAndEndsAsUnderTorchrun(String line) {
    assertResumes(runs(line).restartedAsWhole());
  }

  @Test
  @Tag("gate")
  void givenNestedLoopsUnderElastic_whenRanksDie_thenTheyResumeWithinTheirEpochs() {
    assertResumes(runs("epochs ddp"));
  }

  @Test
  void givenResultInAVariable_whenItIsLoopedOverInEachEpoch_thenItIsTheLoaderAndTheRunSaysSo() {
    var runs = runs("kept ddp").restartedAsWhole();
    var run = runs.elastic("1@step=7");

    runs.assertSameAsTorchrun(run);
    assertThat(run.output())
        .contains("resumed from the snapshot of step 4", "wrap the loop over epochs in it too");
  }

  @Test
  void givenStateThatCannotBeRestored_whenRankDies_thenItStartsOverAndNamesIt() {
    var runs = runs("unknown ddp").restartedAsWhole();
    var run = runs.elastic("1@step=7");

    runs.assertSameAsTorchrun(run);
    assertThat(run.output())
        .containsPattern("no snapshots are taken from step 4 on, because .*`unknown\\(\\).batches`")
        .contains("training begins again at step 0");
  }
}
