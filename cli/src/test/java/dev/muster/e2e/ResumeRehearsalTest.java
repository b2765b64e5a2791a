package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A rehearsal, and the first minute of a run, tell whether a script resumes. */
@Tag("resumes")
@Timeout(Await.TEST_SECONDS)
class ResumeRehearsalTest {
  private static final String SCRIPT = FrameworkRuns.SCRIPTS.resolve("rehearsed.py").toString();

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @BeforeEach
  void choosePython() {
    muster.environment("PYTHON_EXEC", Libraries.python("pytorch"));
  }

  private String rehearse(int exitCode, String... words) {
    var line =
        new ArrayList<>(List.of("check", "--rehearse", "--name", "job", "--checkpoints", "saved"));
    line.addAll(List.of("--nproc-per-node", "2"));
    line.addAll(List.of(words));
    var check =
        muster.command(
            new RunFolder(muster.directory().resolve(ProcessTable.unique("e2e"))),
            line.toArray(String[]::new));
    assertThat(check.awaitExit()).as(check.output()).isEqualTo(exitCode);
    assertThat(muster.directory().resolve("runs")).doesNotExist();
    assertThat(muster.directory().resolve("saved")).doesNotExist();
    return check.output();
  }

  @Test
  @Tag("gate")
  void givenWrappedLoopWithRandomNumbersAndATime_whenItIsRehearsed_thenItIsExact() {
    var output = rehearse(0, SCRIPT, "wrapped");
    assertThat(output).contains("exact: ");
    assertThat(Files.exists(muster.directory().resolve("written")))
        .isEqualTo(!output.contains("is discarded"));
  }

  @Test
  void givenRecoveryInPlace_whenItIsRehearsed_thenItIsExact() {
    assertThat(rehearse(0, "--elastic", SCRIPT, "in_place")).contains("exact: ");
  }

  @Test
  void givenStateInNativeCode_whenItIsRehearsed_thenTheLossAndItsLineAreNamed() {
    assertThat(rehearse(1, SCRIPT, "native"))
        .containsPattern("rehearsed.py:\\d+\\), the loss is .* native code");
  }

  @Test
  void givenObjectThatCannotBeLoaded_whenItIsRehearsed_thenItIsNamed() {
    assertThat(rehearse(1, SCRIPT, "unloadable"))
        .containsPattern("meters` cannot be loaded.*no state is accepted");
  }

  @Test
  void givenObjectThatCannotBeLoaded_whenNoRankFails_thenTheRunNamesItAndSucceeds() {
    var run = muster.run("--nproc-per-node", "2", SCRIPT, "unloadable");
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(run.output())
        .containsPattern("a resume would fail, because .*meters` cannot be loaded");
  }

  private MusterProcess killed(String kind) {
    return muster.run(
        "--nproc-per-node",
        "2",
        "-Dmuster.checkpoint.memory-every=10",
        "--fail",
        "rank=1@step=14",
        SCRIPT,
        kind);
  }

  @Test
  void givenRestoredStateThatRaises_whenARankDies_thenTheRunNamesTheStateAndKeepsIt() {
    var run = killed("connected");

    assertThat(run.awaitResult().exitCode()).as(run.output()).isEqualTo(93);
    assertThat(run.output())
        .containsPattern(
            "cannot resume from step 10, because .*is closed.*channel.is_open.*is kept");
  }

  @Test
  void givenBugAfterTheRedoneSteps_whenARankDies_thenTheErrorIsThatOfTheScript() {
    var run = killed("faulty");

    assertThat(run.awaitResult().exitCode()).as(run.output()).isNotZero();
    assertThat(run.output()).contains("the script has a bug").doesNotContain("cannot resume from");
  }

  @Test
  void givenStateInNativeCode_whenARankDies_thenTheResultIsInDoubt() {
    var run = killed("native");
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isEqualTo(94);
    assertThat(result.inDoubt().getFirst()).contains("its loss is not that of the first time");
  }
}
