package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** A rehearsal, and the first minute of a run, tell whether a script resumes. */
@Tag("resumes")
@Timeout(Await.TEST_SECONDS)
class ResumeRehearsalTest {
  private static final String SCRIPT = FrameworkRuns.SCRIPTS.resolve("rehearsed.py").toString();
  private static final List<String> USERS_FILES = List.of("best.pt", "old.pt", "log.txt");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** Is outside the working folder, so that no overlay covers it. */
  @TempDir private Path outputFolder;

  @BeforeEach
  void writeUsersFiles() throws IOException {
    for (var name : USERS_FILES) {
      Files.writeString(outputFolder.resolve(name), name);
    }
  }

  @BeforeEach
  void choosePython() {
    muster.environment("PYTHON_EXEC", Libraries.python("pytorch"));
  }

  private MusterProcess start(String... words) {
    var line =
        new ArrayList<>(List.of("check", "--rehearse", "--name", "job", "--checkpoints", "saved"));
    line.addAll(List.of("--nproc-per-node", "2"));
    line.addAll(List.of(words));
    return muster.command(
        new RunFolder(muster.directory().resolve(ProcessTable.unique("e2e"))),
        line.toArray(String[]::new));
  }

  private void assertLeftAsFound(String output) {
    assertThat(outputFolder.toFile().list()).as(output).hasSameElementsAs(USERS_FILES);
    USERS_FILES.forEach(name -> assertThat(outputFolder.resolve(name)).hasContent(name));
    assertThat(muster.directory().resolve("written")).doesNotExist();
    assertThat(output).contains("are undone; you may delete the files that it wrote");
  }

  private String rehearse(int exitCode, String... words) {
    var check = start(words);
    assertThat(check.awaitExit()).as(check.output()).isEqualTo(exitCode);
    assertThat(muster.directory().resolve("runs")).doesNotExist();
    assertThat(muster.directory().resolve("saved")).doesNotExist();
    return check.output();
  }

  @Test
  @Tag("gate")
  void givenWrappedLoopWithRandomNumbersAndATime_whenItIsRehearsed_thenItIsExact() {
    var output = rehearse(0, SCRIPT, "wrapped", "" + outputFolder);
    assertThat(output).contains("exact: ");
    assertLeftAsFound(output);
  }

  @Test
  void givenRecoveryInPlace_whenItIsRehearsed_thenItIsExact() {
    var output = rehearse(0, "--elastic", SCRIPT, "in_place", "" + outputFolder);
    assertThat(output).contains("exact: ");
    assertLeftAsFound(output);
  }

  @Test
  void givenChangedFiles_whenTheRehearsalIsInterrupted_thenTheyAreLeftAsFound() throws IOException {
    final var hold = Files.createFile(outputFolder.resolve("hold"));
    var check = start(SCRIPT, "wrapped", "" + outputFolder);
    var last = outputFolder.resolve("last.pt");
    check.await("a save", () -> Optional.of(last).filter(file -> file.toFile().length() > 0));

    ProcessTable.signal(check.pid(), "TERM");

    assertThat(check.awaitExit()).as(check.output()).isEqualTo(143);
    Files.delete(hold);
    assertLeftAsFound(check.output());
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
