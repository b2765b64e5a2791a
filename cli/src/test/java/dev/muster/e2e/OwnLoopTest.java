package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Steps, hangs and restarts of unchanged scripts that have a training loop of their own. */
@Tag("engines")
@Timeout(Await.TEST_SECONDS)
class OwnLoopTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess run(String flags, String... more) {
    var words = new ArrayList<>(List.of(flags.split(" ")));
    words.add("-Dmuster.job.hang.floor=500ms");
    words.addAll(List.of(more));
    return muster.run(words.toArray(String[]::new));
  }

  @ParameterizedTest
  @ValueSource(strings = {"--nnodes 2 --nproc-per-node 1", "--elastic --nproc-per-node 2"})
  void givenPlainLoop_whenItIsKilledAndHangs_thenItResumesFromItsNewestWholeCheckpoint(String flags)
      throws IOException {
    muster.environment("PYTHON_EXEC", Torch.current());
    Files.writeString(muster.directory().resolve("saved-by-another-run.pt"), "{}");
    var run =
        run(
            flags + " --fail rank=1@step=4 --fail rank=0@step=99 --resume-glob saved-*.pt",
            "--resume-args",
            "--resume {file}",
            Torch.script("resumes_on_request.py").toString());
    var result = run.awaitResult();
    assertThat(run.output())
        .contains("start 1 of rank 0 resumes from None", "start 1 of rank 1 resumes from None")
        .containsPattern("begins again at step 0 and has lost [23] steps: .*--resume-args")
        .containsPattern("rank 1 .*hangs in step 9")
        .contains("start 2 of rank 0 resumes from saved-5.pt")
        .contains("start 2 of rank 1 resumes from saved-5.pt")
        .contains("training resumes after step 5; it had reached step 8")
        .containsOnlyOnce("never fired")
        .contains("--fail rank=0@step=99 never fired: the run ended after step 20")
        .doesNotContain("start 3", "muster: cannot");
    assertThat(result.exitCode()).isZero();
  }

  @ParameterizedTest
  @CsvSource({"zero, --elastic --nproc-per-node 2", "pipeline, --nproc-per-node 2"})
  void givenDeepSpeedLoop_whenRankHangs_thenItIsRestartedAndLostStepsAreCounted(
      String engine, String flags) {
    muster.environment("PYTHON_EXEC", Libraries.python("deepspeed"));
    muster.environment("DS_ACCELERATOR", "cpu");
    var run = run(flags, Torch.script("deepspeed_loop.py").toString(), engine);
    assertThat(run.awaitResult().steps()).as(run.output()).isEqualTo(10);
    assertThat(run.output())
        .containsPattern("rank 1 .*hangs in step 6")
        .containsPattern("has lost 5 steps: .*muster.deepspeed.steps")
        .doesNotContain("muster: cannot");
  }
}
