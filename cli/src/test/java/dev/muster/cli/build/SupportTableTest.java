package dev.muster.cli.build;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.e2e.Manual;
import dev.muster.e2e.RunEvidence;
import dev.muster.e2e.SupportClaims;
import dev.muster.e2e.SupportTable;
import dev.muster.e2e.SupportTable.Claim;
import dev.muster.e2e.SupportTable.Column;
import dev.muster.protocol.run.Event;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Each claim of the support table names a test of real runs, and a version that CI installs. That
 * test fails unless its runs show the claim; see {@link SupportClaims}.
 */
class SupportTableTest {
  private static final String DEBIANS_PYTORCH = "torch==1.13.";
  private static final String SOURCE = "from transformers import Trainer";
  private static final String ON_CPUS = "devices  CPU, 2 cores";

  @Test
  void givenEachResult_thenItNamesItsTestOrClaimsNothing() {
    var levels = SupportTable.levels();
    for (var claim : SupportTable.claims()) {
      if (claim.column() != Column.VERSION) {
        boolean isLevel = claim.column() == Column.CPU || claim.column() == Column.GPU;
        assertThat(claim.value()).isIn(isLevel ? levels : List.of("yes"));
      }
      assertThat(Manual.read("docs/" + claim.file()))
          .containsPattern("@(Parameterized)?Test[^;]*void " + claim.method() + "\\(")
          .containsPattern("@RegisterExtension\\s+final MusterRuns|SupportClaims\\.check")
          .doesNotContain("@Disabled");
    }
  }

  @Test
  void givenEachVersion_thenItIsPinnedAndNamesItsTest() throws IOException {
    var pins = new StringBuilder("\n" + DEBIANS_PYTORCH + "\n");
    try (var sets = Files.newDirectoryStream(Manual.HOME.resolve("scripts/libraries"), "*.txt")) {
      for (var set : sets) {
        pins.append(Files.readString(set));
      }
    }
    assertThat(SupportTable.claims())
        .filteredOn(claim -> claim.column() == Column.VERSION)
        .isNotEmpty()
        .allSatisfy(
            claim -> assertThat(pins).contains("\n" + claim.value().replace(" ", "==") + "."));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "Trainer, DDP              | CPU    | in place           | a c | 4 | ''     | true",
        "Trainer, DDP              | CPU    | in place           | c d | 4 | memory | false",
        "Trainer, DDP              | CPU    | in place           | a c | 4 | memory | false",
        "Trainer, DDP              | CPU    | in place           | a c | 0 | ''     | false",
        "Trainer, DDP              | GPU    | in place           | a c | 4 | ''     | false",
        "Lightning, DDP            | CPU    | in place           | a c | 4 | ''     | false",
        "Trainer, DeepSpeed ZeRO 2 | CPU    | in place           | a c | 4 | ''     | false",
        "JAX, data parallelism     | CPU    | in place           | a c | 4 | ''     | false",
        "Trainer, DDP              | CPU    | in place, rollback | a c | 4 | memory | true",
        "Trainer, DDP              | CPU    | from memory        | c d | 4 | memory | true",
        "Trainer, DDP              | CPU    | own checkpoint     | c d | 0 | ''     | false",
        "Trainer, DDP              | SHRINK | yes                | a   | 4 | ''     | true",
        "Trainer, DDP              | SHRINK | yes                | c   | 0 | ''     | false",
        "Trainer, DDP              | GROW   | yes                | a   | 4 | ''     | false"
      })
  void givenRecoveryOfTrainerOnCpus_thenItShowsOnlyItsOwnCell(
      String setup,
      Column column,
      String value,
      String members,
      int step,
      String source,
      boolean shown) {
    var exited = new Event(0, "worker.exited", "", Map.of());
    var trains = new Event(0, "job.detail", "", Map.of("doing", "training"));
    var neverTrains = formed("a z", 4, "");
    var events =
        List.of(
            formed("a b", 0, ""),
            trains,
            exited,
            neverTrains,
            formed(members, step, source),
            trains);
    var run = new RunEvidence("python3", "run --elastic train.py", SOURCE, ON_CPUS, events);

    assertThat(run.shows(new Claim(setup, column, value, "", "", ""))).isEqualTo(shown);
  }

  private static Event formed(String members, int step, String source) {
    var fields =
        Map.<String, Object>of(
            "members", List.of(members.split(" ")), "startStep", step, "source", source);
    return new Event(0, "generation.formed", "", fields);
  }
}
