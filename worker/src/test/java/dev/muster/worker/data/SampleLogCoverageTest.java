package dev.muster.worker.data;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SampleLogCoverageTest {
  @TempDir Path folder;

  private Path log(int rank, String... more) throws IOException {
    var file = folder.resolve("n0-" + rank + ".log");
    Files.writeString(file, "H 100 10\nF 1 1 5 %d 2\n%s".formatted(rank, String.join("\n", more)));
    return file;
  }

  @Test
  void givenTwoRanks_whenOneKeepsItsLogElsewhere_thenTheyAreNotAllHere() throws IOException {
    var first = log(0, "C 1 5 0.5\n");
    assertThat(SampleLogCoverage.complete(List.of(first))).isFalse();
    assertThat(SampleLogCoverage.complete(List.of(first, log(1)))).isTrue();
  }

  @Test
  void givenARankThatDiedBeforeItsFirstStep_whenNothingWasCommittedThen_thenNobodyIsMissed()
      throws IOException {
    assertThat(SampleLogCoverage.complete(List.of(log(0)))).isTrue();
  }
}
