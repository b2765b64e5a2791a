package dev.muster.benchmarks.frameworks;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.e2e.Libraries;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Real runs of each set-up that resumes from memory, beside an undisturbed one under torchrun. */
@Timeout(600)
@Tag("resumes")
class ResumeComparisonTest {
  @ParameterizedTest
  @EnumSource
  void givenSetup_whenKilledInStepAndSnapshot_thenItIsExactAndRedoesNoSavedStep(
      Setup setup, @TempDir(cleanup = CleanupMode.ON_SUCCESS) Path folder) throws IOException {
    var rows = new ArrayList<String>();
    var comparison = new ResumeComparison(Libraries.python("deepspeed"), List.of(), 2, 0, 1);

    boolean good = comparison.run(setup, folder, rows::add);

    assertThat(good).as("%s; the logs are in %s", rows, folder).isTrue();
    assertThat(rows.getLast()).as("kills, and those inside").containsPattern("muster run +2 +1 ");
  }
}
