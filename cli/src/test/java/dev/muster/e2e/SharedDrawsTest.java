package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Ranks that draw the same random numbers still do so after one has been replaced. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class SharedDrawsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @ParameterizedTest
  @ValueSource(strings = {"shared_draws.py", "shared_draws_imported.py"})
  void givenGlobalGenerators_whenRanksDie_thenItEndsAsUnderTorchrun(String name) {
    var runs = script(name);

    var run = runs.elastic("1@step=7", "0@step=15");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 2);
    assertThat(run.output()).doesNotContain("not passed to run.restore");
  }

  @Test
  void givenOneSeedForAllRanks_whenAHostIsLost_thenItEndsAsUnderTorchrun() {
    var runs = script("shared_draws.py").hosts(2);

    var run = runs.elastic("1@lost");

    runs.assertSameAsTorchrun(run);
    assertThat(runs.assertSucceeded(run, 1).inDoubt()).isEmpty();
    assertThat(run.output()).contains("generators that are equal on all ranks: ", "`source`");
  }

  @Test
  void givenAGeneratorAndASchedulerThatAreNotRegistered_whenItTrains_thenALineNamesEach() {
    var runs = script("forgetful.py");

    var run = runs.elastic();

    runs.assertSameAsTorchrun(run);
    assertThat(run.output())
        .contains("`noise` changes during training", "`scheduler` changes during training")
        .doesNotContain("`parallel`", "`order`");
  }

  @Test
  void givenObjectsThatAreNotRegistered_whenRankIsKilled_thenTheResultIsInDoubt() {
    var runs = script("forgetful.py");

    var run = runs.elastic("0@begin=4");

    assertThat(runs.assertInDoubt(run, 1).inDoubt())
        .satisfiesExactlyInAnyOrder(
            reason -> assertThat(reason).contains("without the state of `noise`"),
            reason -> assertThat(reason).contains("without the state of `scheduler`"));
  }

  private FrameworkRuns script(String name) {
    var runs = new FrameworkRuns(muster, name).withoutSpares();
    return runs.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
  }
}
