package dev.muster.benchmarks.plan;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Locale;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
@Tag("gate")
class MeasuredFineTuneTest {
  @Test
  void givenTheRecordedPeaksOfTheAllocator_whenPlanned_thenEachIsWithinTenPercent(
      @TempDir Path folder) throws IOException {
    var rows = new ArrayList<String>();
    try (var files = Files.newDirectoryStream(Path.of("results"), "memory_*.txt")) {
      for (var file : files) {
        rows.addAll(Files.readAllLines(file));
      }
    }
    var tunes = MeasuredFineTune.all(folder);
    assertThat(tunes).hasSizeGreaterThanOrEqualTo(6);
    double worst = 0;
    for (var tune : tunes) {
      var row = rows.stream().filter(line -> line.endsWith("  " + tune)).findFirst();
      assertThat(row).as("a row of muster bench memory for %s", tune).isPresent();
      double allocated = Double.parseDouble(row.get().strip().split(" ")[0]);
      double planned = tune.plannedGib();
      assertThat(planned).as("%s", tune).isCloseTo(allocated, withinPercentage(10));
      worst = Math.max(worst, 100 * Math.abs(planned / allocated - 1));
    }
    assertThat(tunes.getFirst().plan())
        .as("the figures in PredictionError")
        .contains(
            String.format(Locale.ROOT, "within %.1f %% in %d fine-tunes", worst, tunes.size()));
  }
}
