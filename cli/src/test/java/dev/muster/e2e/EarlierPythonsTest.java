package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tracking a script's objects relies on details of CPython that change between its releases. */
@Timeout(Await.TEST_SECONDS)
@Tag("pythons")
class EarlierPythonsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @ParameterizedTest
  @CsvSource({
    "python-3.11, trainer_habits.py",
    "python-3.12, lightning_habits.py",
    "python-3.13, trainer_habits.py",
    "python-3.14, lightning_habits.py",
    "python-3.14, trainer_habits.py"
  })
  void givenScriptWithOwnState_whenRanksAreKilled_thenItRecoversInPlaceAndEndsAsUnderTorchrun(
      String set, String script) {
    var runs = new FrameworkRuns(muster, script).libraries(set);
    var run = runs.elastic("1@step=9", "0@step=15");
    runs.assertSucceeded(run, 2);
    runs.assertSameAsTorchrun(run);
    assertThat(runs.processesOf(0)).as("rank 0 outlives the kill of rank 1").hasSize(2);
    assertThat(run.output()).doesNotContain("in doubt");
  }
}
