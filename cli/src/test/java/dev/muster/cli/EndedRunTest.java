package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.ChangeLog;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What {@code list} and {@code status} print about a run that has ended after saving step 40. */
class EndedRunTest {
  private static final String WIDER = "the arguments change from --width 8 to --width 16";

  @TempDir private Path directory;
  private RunFolder run;

  @BeforeEach
  void runWithSecret() throws IOException {
    run = RunFolder.create(directory.resolve("r1"));
    Files.writeString(run.job(), "muster.job.workers = 1");
    Secret.random().write(run.secret());
    Files.createDirectories(run.signed().getParent());
    Files.writeString(run.signed(), "");
  }

  private void ends(RunState state, int exitCode, long steps) throws IOException {
    Result result =
        RunFixtures.calmResult(
            state, exitCode, "why", steps, 1, Double.NaN, "", List.of(), null, null, List.of(), 40);
    RunFiles.write(run.result(), result);
  }

  private void changes(long step, String text) throws IOException {
    new ChangeLog(Storages.smallFiles("" + run.root()), Secret.read(run.secret())).add(step, text);
  }

  private String status() {
    var said = new StringWriter();
    var out = new PrintWriter(said, true);
    MusterCommand.commandLine().setOut(out).setErr(out).execute("status", "" + run.root());
    return said.toString();
  }

  @Test
  void givenStop_thenListAndStatusCallTheRunStopped() throws IOException {
    ends(RunState.CANCELLED, 130, 40);

    assertThat(ListCommand.row(run).state()).isEqualTo("stopped");
    assertThat(status()).contains("stopped: why").doesNotContainIgnoringCase("cancelled");
    assertThat(run.result()).content().contains("CANCELLED");
  }

  @Test
  void givenFailedResume_thenListShowsTheSavedStep() throws IOException {
    ends(RunState.FAILED, 93, 0);
    assertThat(ListCommand.row(run).step()).isEqualTo(40);

    ends(RunState.FAILED, 93, 47);
    assertThat(ListCommand.row(run).step()).isEqualTo(47);
  }

  @Test
  void givenExitWith93_thenTheAdviceIsToRemoveTheCauseFirst() throws IOException {
    ends(RunState.FAILED, 93, 0);
    assertThat(status()).contains("step 40; once the cause is removed, resume with: ");

    ends(RunState.FAILED, 75, 0);
    assertThat(status()).contains("step 40; resume with: ");
  }

  @Test
  void givenExitWith93_thenOnlyTheChangesSinceTheSavedStepAreNamed() throws IOException {
    changes(20, "the arguments now have --lr 0.1");
    changes(40, WIDER);

    ends(RunState.FAILED, 93, 0);
    assertThat(status())
        .contains("(exit code 93)\n  changed             after step 40: " + WIDER + "\n")
        .doesNotContain("--lr");

    ends(RunState.CANCELLED, 130, 40);
    assertThat(status()).contains("stopped: why").doesNotContain(WIDER);
  }

  @Test
  void givenUnreadableChanges_thenTheSummaryIsStillPrinted() throws IOException {
    changes(40, WIDER);
    Files.writeString(run.secret(), "damaged");
    ends(RunState.FAILED, 93, 0);

    assertThat(status()).contains("failed: why (exit code 93)").doesNotContain(WIDER);
  }
}
