package dev.muster.benchmarks.build;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** {@code .ci/run} judges by these reports alone, so no failure may be missing from them. */
class ClassReportsTest {
  private static final String FOLDER = "muster.test.reports";

  @TempDir Path folder;

  static class Outcomes {
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void passesOnce(boolean passes) {
      assertThat(passes).as("two\nlines\tand a tab").isTrue();
    }

    @Test
    void lacksSomething() {
      Assumptions.abort("no PyTorch");
    }

    @AfterAll
    static void cleanUp() {
      throw new IllegalStateException("after all tests");
    }
  }

  @Disabled("a sample")
  static class Off {
    @Test
    void neverRuns() {
      throw new AssertionError();
    }
  }

  private List<String> report(Class<?> type) throws IOException {
    var former = System.getProperty(FOLDER, "target/class-reports");
    System.setProperty(FOLDER, folder.toString());
    try {
      var tests = DiscoverySelectors.selectClass(type);
      LauncherFactory.create()
          .execute(LauncherDiscoveryRequestBuilder.request().selectors(tests).build());
    } finally {
      System.setProperty(FOLDER, former);
    }
    var lines = Files.readAllLines(folder.resolve(type.getName() + ".tsv"));
    assertThat(lines.removeFirst()).matches("\\d+\\.\\d\\d\t\\d+\\.\\d\\d");
    return lines;
  }

  @Test
  void givenEachOutcome_whenTheClassHasRun_thenEachHasOneLine() throws IOException {
    assertThat(report(Outcomes.class))
        .satisfiesExactlyInAnyOrder(
            line -> assertThat(line).matches("passed\tpassesOnce .*true.*\t"),
            line -> assertThat(line).matches("failed\tpassesOnce .*\t.*two lines and a tab[^\t]*"),
            line -> assertThat(line).matches("skipped\tlacksSomething.*\t.*no PyTorch"),
            line -> assertThat(line).matches("failed\t.*Outcomes\t.*after all tests"));
  }

  @Test
  void givenDisabledClass_thenItCountsAsSkipped() throws IOException {
    assertThat(report(Off.class)).singleElement().asString().matches("skipped\t.*\ta sample");
  }
}
