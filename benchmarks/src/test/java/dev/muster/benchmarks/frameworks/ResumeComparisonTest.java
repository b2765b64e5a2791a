package dev.muster.benchmarks.frameworks;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.e2e.Imports;
import dev.muster.e2e.Libraries;
import dev.muster.e2e.RunEvidence;
import dev.muster.e2e.SupportClaims;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.RunFolder;
import dev.muster.suite.RoutineCases;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Real runs of each set-up that resumes from memory, and an undisturbed run under torchrun. */
@Timeout(600)
@Tag("resumes")
class ResumeComparisonTest {
  private static final Path SCRIPTS =
      Path.of("src/main/resources/dev/muster/benchmarks/frameworks");

  private final List<RunEvidence> evidence = new ArrayList<>();

  @RegisterExtension
  final AfterEachCallback claims = test -> SupportClaims.check(test, () -> evidence);

  @ParameterizedTest
  @RoutineCases({1, 5, 9})
  @EnumSource
  void givenSetup_whenKilledInStepAndSnapshot_thenItIsExactAndRedoesNoSavedStep(
      Setup setup, @TempDir(cleanup = CleanupMode.ON_SUCCESS) Path folder) throws IOException {
    var rows = new ArrayList<String>();
    var python = Libraries.python("deepspeed");
    var comparison = new ResumeComparison(python, List.of(), 2, 0, 1);
    var ours = folder.resolve("muster");
    var words = setup.script(python, List.of()).words();
    Imports.of(SCRIPTS.resolve(words.getFirst()), words)
        .and(setup.toString().matches("zero.*|offload") ? List.of("deepspeed") : List.of())
        .seed(ours.resolve("cache"), python, setup == Setup.ZERO3_HOST);

    boolean good = comparison.run(setup, folder, rows::add);

    assertThat(good).as("%s; the logs are in %s", rows, folder).isTrue();
    assertThat(rows.getLast()).as("kills, and those inside").containsPattern("muster run +2 +1 ");
    evidence.add(
        new RunEvidence(
            python,
            String.join(" ", words),
            Files.readString(ours.resolve(words.getFirst())),
            Files.readString(ours.resolve("launcher.log")),
            new EventTail(new RunFolder(ours.resolve("run")).events()).poll()));
  }
}
