package dev.muster.master.console;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Names of metrics are a promise, and their page is complete. */
class MetricsTest {
  private static final Path DOCS = Path.of(System.getProperty("basedir", "."), "..", "docs");

  @Test
  void givenTheMetrics_thenTheirPageHasALineForEachAndNoOther() throws IOException {
    assertThat(
            Files.readAllLines(DOCS.resolve("reference/metrics.md")).stream()
                .filter(line -> line.startsWith("| `muster_")))
        .containsExactlyElementsOf(
            Metric.ALL.stream()
                .map(metric ->
                    "| `%s` | %s | %s | %s |"
                        .formatted(
                            metric.name(),
                            metric.type(),
                            metric.label().isEmpty() ? "" : "`" + metric.label() + "`",
                            metric.help()))
                .toList());
  }

  @Test
  void givenTheDashboard_thenItAsksForMetricsThatThereAre() throws IOException {
    var names = Metric.ALL.stream().map(Metric::name).toList();
    var asked =
        Pattern.compile("muster_[a-z_]+")
            .matcher(Files.readString(DOCS.resolve("grafana.json")))
            .results()
            .map(MatchResult::group)
            .distinct()
            .toList();
    assertThat(asked).hasSizeGreaterThan(10).isSubsetOf(names);
  }
}
