package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** No restart destroys a file that the script has saved. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class EarlierAttemptTest {
  private static final Path SCRIPT =
      Path.of("src/test/resources/torchrun/keeps_best.py").toAbsolutePath();

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess run(String failure, String... flags) {
    var words = new ArrayList<>(List.of(flags));
    words.addAll(List.of("--nproc-per-node=2", "--spares=0", SCRIPT.toString(), failure));
    return muster.run(words.toArray(String[]::new));
  }

  private static Path kept(MusterProcess run) {
    return run.folder().root().resolve("kept/before-generation-2");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--no-preload", "--elastic"})
  void givenNothingToResumeFrom_whenTheScriptFails_thenItIsNotRestarted(String flag) {
    var run = run("error", flag);
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(1);
    assertThat(run.awaitResult().reason()).contains("nothing to resume from", "--max-restarts");
    assertThat(muster.directory().resolve("best.txt")).hasContent("5");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--preload", "--elastic"})
  void givenNothingToResumeFrom_whenOneRankIsKilled_thenTheRestartKeepsTheFiles(String flag) {
    var run = run("kill", flag);
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(muster.directory().resolve("best.txt")).hasContent("2");
    assertThat(kept(run).resolve("best.txt")).hasContent("5");
    assertThat(kept(run).resolve("best.pt")).isNotEmptyFile();
    assertThat(run.output()).containsOnlyOnce("they are kept in " + kept(run));
  }

  @Test
  void givenResumeArgumentsAndCheckpoint_whenTheScriptFails_thenItResumesAndNothingIsKept() {
    var run = run("error", "--resume-args=--resume {file}", "--resume-glob=*.pt");
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(muster.directory().resolve("best.txt")).hasContent("7");
    assertThat(kept(run)).doesNotExist();
  }

  @Test
  void givenSnapshot_whenTheScriptFails_thenItResumesFromMemory() throws IOException {
    Files.writeString(
        muster.directory().resolve("train.py"),
        """
        import os, muster, torch
        torch.distributed.init_process_group("gloo")
        model = torch.nn.Linear(2, 2)
        optimizer = torch.optim.AdamW(model.parameters())
        for batch in muster.resumable(torch.utils.data.DataLoader(torch.arange(20.0))):
            if batch == 15 and os.environ["TORCHELASTIC_RESTART_COUNT"] == "0":
                raise TimeoutError("a server has not answered")
            model(batch.repeat(2)).sum().backward()
            optimizer.step()
        """);
    var run = muster.run("--workers", "1", "-Dmuster.checkpoint.memory-every=2", "train.py");
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output()).contains("TimeoutError").doesNotContain("begins again at step 0");
  }

  @Test
  void givenShellScript_whenItsChildIsKilled_thenTheRestartKeepsTheFiles() {
    var script = "n=$TORCHELASTIC_RESTART_COUNT; echo $n >best; [ $n = 1 ] || exit " + (128 + 9);
    var run = muster.run("--workers", "1", "--", "sh", "-c", script);
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(kept(run).resolve("best")).hasContent("0");
    assertThat(run.output()).contains("are kept in " + kept(run));
  }
}
