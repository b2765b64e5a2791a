package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Ranks that draw the same random numbers still do so after one has lost its record. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class SharedDrawsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenOneSeedForAllRanks_whenAHostIsLost_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "shared_draws.py").hosts(2).withoutSpares();
    runs.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());

    var run = runs.elastic("1@lost");

    runs.assertSameAsTorchrun(run);
    assertThat(runs.assertSucceeded(run, 1).inDoubt()).isEmpty();
    assertThat(run.output()).contains("generators that are equal on all ranks: torch");
  }
}
