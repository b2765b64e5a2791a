package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Ranks that draw the same random numbers still do so after one has been replaced. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class SharedDrawsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenGlobalGenerators_whenRanksDie_thenItEndsAsUnderTorchrun() {
    var runs = script();

    var run = runs.elastic("1@step=7", "0@step=15");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 2);
  }

  @Test
  void givenOneSeedForAllRanks_whenAHostIsLost_thenItEndsAsUnderTorchrun() {
    var runs = script().hosts(2);

    var run = runs.elastic("1@lost");

    runs.assertSameAsTorchrun(run);
    assertThat(runs.assertSucceeded(run, 1).inDoubt()).isEmpty();
    assertThat(run.output()).contains("generators that are equal on all ranks: ", "`source`");
  }

  private FrameworkRuns script() {
    var runs = new FrameworkRuns(muster, "shared_draws.py").withoutSpares();
    return runs.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
  }
}
