package dev.muster.benchmarks.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.benchmarks.command.DataModes.Pair;
import java.util.List;
import org.junit.jupiter.api.Test;

class DataModesTest {
  @Test
  void givenPairsOfRuns_whenCompared_thenTheMedianOfTheirRatiosCounts() {
    var modes = new DataModes(List.of(new Pair(100, 90), new Pair(50, 10), new Pair(200, 160)));
    assertThat(modes.medianRatio()).isCloseTo(0.8, within(1e-12));
    assertThat(modes.addedMs()).as("medians 100 and 90").isCloseTo(1000 / 90.0 - 10, within(1e-9));
    assertThat(modes.lines()).hasSize(4);
    assertThat(modes.lines().getLast()).startsWith("median").endsWith("ratio 0.800");
  }
}
