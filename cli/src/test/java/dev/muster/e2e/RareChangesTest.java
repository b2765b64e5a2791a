package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A record from before the update is not final if a script changes its state only now and then. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class RareChangesTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenAFirstDrawAfterAnUpdate_whenARankDiesInThatStep_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "rare_draw.py");
    runs.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
    assertExact(runs, "1@step=10");
  }

  @ParameterizedTest
  @RoutineCases({1, 3})
  @CsvSource({"hook, 0@updated=10", "hook, 0@step=10", "wrapper, 0@updated=10"})
  void givenAFirstChangeWithinAnUpdate_whenARankDiesInThatStep_thenItEndsAsUnderTorchrun(
      String way, String kill) {
    assertExact(new FrameworkRuns(muster, "rare_hook.py", way), kill);
  }

  @ParameterizedTest
  @CsvSource({"trainer, on_step_end", "lightning, on_before_optimizer_step"})
  void givenACallbackThatFirstActsInOneStep_whenARankDiesThere_thenItEndsAsUnderTorchrun(
      String framework, String hook) {
    assertExact(new FrameworkRuns(muster, "rare_callback.py", framework, hook), "1@hooked=10");
  }

  @ParameterizedTest
  @RoutineCases({1, 3, 4})
  @CsvSource({
    "either_loop.py, trainer, Export.on_step_end",
    "rare_export.py, subclass, Exporting.training_step",
    "rare_export.py, lightning, Module.on_before_optimizer_step",
    "rare_export_loop.py, loop, export",
    "either_loop.py, loop, export"
  })
  void givenAnExportThatOnlyRankZeroMakes_whenItDiesThere_thenTheExportIsRepeated(
      String script, String framework, String code) {
    var runs = new FrameworkRuns(muster, script, framework);
    runs.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());

    assertThat(assertExact(runs, "0@exporting").output())
        .contains(
            "training cannot resume from step 10, because rank 0 failed in step 10 before it had"
                + " finished `%s`".formatted(code));
  }

  @ParameterizedTest
  @RoutineCases(1)
  @CsvSource({"rare_export_loop.py, loop, export", "rare_export.py, subclass, training_step"})
  void givenNoSnapshots_whenRankZeroDiesInItsExport_thenTheResultIsInDoubt(
      String script, String framework, String code) {
    var runs = new FrameworkRuns(muster, script, framework).withoutSpares();
    runs.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());

    var run = runs.flags("-Dmuster.checkpoint.memory-every=0").elastic("0@exporting");

    assertThat(runs.assertInDoubt(run, 1).inDoubt())
        .singleElement()
        .asString()
        .contains("rank 0 failed in step 10 and may not have finished", code);
    assertThat(run.output()).contains("succeeded, in doubt");
  }

  private static MusterProcess assertExact(FrameworkRuns runs, String kill) {
    var run = runs.withoutSpares().flags("-Dmuster.checkpoint.memory-every=4").elastic(kill);

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 1);
    return run;
  }
}
