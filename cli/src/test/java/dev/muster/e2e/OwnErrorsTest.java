package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Errors at random lines of the Python package, several in each run. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class OwnErrorsTest {
  private static final int RUNS_MAX = 40;

  @RegisterExtension final MusterRuns muster = new MusterRuns().startsCold();

  @Test
  void givenTenErrors_whenNoRestartIsAllowed_thenEachRunHasTorchrunsResult() throws IOException {
    assertSurvives(10, 500);
  }

  @ParameterizedTest
  @Tag("campaigns")
  @ValueSource(ints = {100, 200, 300, 400})
  void givenFiftyErrors_whenNoRestartIsAllowed_thenEachRunHasTorchrunsResult(int first)
      throws IOException {
    assertSurvives(50, first);
  }

  private void assertSurvives(int errors, int first) throws IOException {
    var runs =
        new FrameworkRuns(muster, "preloaded_toy.py")
            .libraries("pytorch")
            .flags("--max-restarts", "0")
            .environment(
                "PYTHONPATH",
                FrameworkRuns.SCRIPTS.resolve("toy")
                    + File.pathSeparator
                    + Path.of("src/test/resources/own_errors").toAbsolutePath());
    runs.underTorchrun();
    for (int seed = first; runs.lines("errors.log").size() < errors; seed++) {
      assertThat(seed).as("too few errors were raised").isLessThan(first + RUNS_MAX);
      Files.writeString(muster.directory().resolve("own-errors.seed"), "" + seed);
      for (var name : runs.results().keySet()) {
        Files.delete(muster.directory().resolve(name));
      }
      runs.assertSameAsTorchrun(runs.elastic());
    }
  }
}
