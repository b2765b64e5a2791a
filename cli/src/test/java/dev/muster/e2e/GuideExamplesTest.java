package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Types the first example of each guide that needs only PyTorch and one host. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class GuideExamplesTest {
  private static final String ELASTIC = block("getting-started", "python", 2);
  private static final String SUCCEEDED = "committed 300 steps";

  @TempDir Path folder;

  /** The reader's {@code train.py} is a script of Getting started: 1 is plain, 2 is elastic. */
  @ParameterizedTest
  @CsvSource({
    "fault-tolerance, 2, training resumes from step",
    "elastic-training, 2, each used exactly once",
    "torchrun, 1, all 2 ranks exited with 0"
  })
  void givenGuide_whenItsFirstExampleIsTyped_thenItSucceeds(
      String guide, int script, String expected) throws Exception {
    assertThat(type(guide, block("getting-started", "python", script))).contains(expected);
  }

  @Test
  void givenTheGuideToStarting_whenItsExampleIsTypedTwice_thenTheRunTrainsOnce() throws Exception {
    assertThat(type("starting", ELASTIC)).contains(SUCCEEDED, "training starts");
    assertThat(folder.resolve("saved/step-300/manifest.json")).isNotEmptyFile();
    assertThat(type("starting", ELASTIC)).contains("succeeded").doesNotContain("training starts");
  }

  @Test
  void givenTheGuideToOverhead_whenItsExampleIsTyped_thenTheCostIsMeasuredAgainstItsBudget()
      throws Exception {
    // Agents report the cost every 10 s, and a fast machine would finish the script before that.
    var longer = "import time\n" + ELASTIC.replace("run.report(", "time.sleep(0.06); run.report(");

    assertThat(type("overhead", longer)).contains(SUCCEEDED, "run llama has ended");

    var result = RunFiles.read(folder.resolve("runs/llama/result.json"), Result.class);
    var overhead = result.orElseThrow().overhead();
    assertThat(overhead.budget()).isEqualTo(0.03);
    assertThat(overhead.total()).isPositive();
  }

  @Test
  void givenTheGuideToSecurity_whenItsExampleIsTyped_thenOnlyItsTokenOpensTheRun()
      throws Exception {
    var output = type("security", ELASTIC);

    assertThat(output).contains(SUCCEEDED);
    var token = folder.resolve("muster.token");
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(token)))
        .isEqualTo("rw-------");
    var secret = Files.readString(token).strip().replaceFirst(".*\\.", "");
    assertThat(output).doesNotContain(secret);
    assertThat(folder.resolve("saved/.muster/token")).as("a token of the run's own").doesNotExist();
    try (var files = Files.walk(folder.resolve("saved"))) {
      assertThat(files.filter(Files::isRegularFile))
          .isNotEmpty()
          .allSatisfy(
              file -> assertThat(file).content(StandardCharsets.ISO_8859_1).doesNotContain(secret));
    }
    var example = block("guides/security", "bash", 1).strip();
    var onAnotherHost = "rm -rf runs\n%s || echo exit code $?";
    assertThat(UserShell.type(folder, onAnotherHost.formatted(example.lines().toList().getLast())))
        .contains("has already succeeded");
    assertThat(UserShell.type(folder, onAnotherHost.formatted(example)))
        .as("with a new token")
        .contains("exit code 2", "token");
  }

  /** Released versions ignore the example's variable, so their runs have a token of their own. */
  @Test
  void givenRunWithItsOwnToken_whenFileIsNamedAsInTheGuide_thenTheRunStillOpens() throws Exception {
    var line = "muster run --name old --checkpoints saved --no-python true\n";
    UserShell.type(folder, "(umask 077; muster token > muster.token)\n" + line);

    assertThat(UserShell.type(folder, "MUSTER_TOKEN=muster.token " + line))
        .containsOnlyOnce("MUSTER_TOKEN is not used")
        .contains("has already succeeded");
  }

  @Test
  void givenTheGuideToSilentFailures_whenTheLossSpikes_thenItsExampleRollsBack() throws Exception {
    var spike = "loss=loss + 1000 * (step == 150 and run.generation == 1),";

    assertThat(type("silent-failures", ELASTIC.replace("loss=loss,", spike)))
        .contains("training rolls back and skips 9 batches", SUCCEEDED);
  }

  private String type(String guide, String script) throws Exception {
    var file = Files.writeString(folder.resolve("train.py"), script);
    Imports.of(file, List.of()).seed(folder.resolve("cache"), Torch.python(), true);
    return UserShell.type(folder, block("guides/" + guide, "bash", 1));
  }

  private static String block(String page, String language, int number) {
    return Manual.read("docs/" + page + ".md")
        .split("```" + language + "\n")[number]
        .split("```")[0];
  }
}
