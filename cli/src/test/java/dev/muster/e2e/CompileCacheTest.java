package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Scripts that Inductor compiles, on a replacement whose disk has no compiled graph. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class CompileCacheTest {
  /** The cache that all runs share, so that g++ builds each kernel once. */
  @TempDir static Path cache;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** With Trainer's {@code torch_compile}, all ranks restart. */
  @ParameterizedTest
  @RoutineCases(2)
  @CsvSource({"script, 1", "trainer, 2"})
  void givenCompiledModel_whenRankIsKilled_thenItsReplacementCompilesNoGraph(
      String compiledBy, int processesOfRankZero) {
    var runs = new FrameworkRuns(muster, "compiled_with_inductor.py", compiledBy).hosts(2);
    runs.withoutSpares().environment("TORCHINDUCTOR_CACHE_DIR", cache.toString());

    var run = runs.elastic("1@step=12");

    runs.assertSucceeded(run, 1);
    assertThat(runs.processesOf(0)).as(run.output()).hasSize(processesOfRankZero);
    assertThat(runs.lines("compiled.log"))
        .as(run.output())
        .anyMatch(line -> line.matches(runs.processesOf(1).get(1) + " compiled=0 found=[1-9].*"));
    runs.assertSameAsTorchrun(run);
  }
}
