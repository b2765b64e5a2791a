package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunState;
import dev.muster.suite.RoutineCases;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** After Muster's save at a stop, a script ends in its own way, as it does under torchrun. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class OwnEndTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess training(String loop, String way, boolean elastic) {
    muster.environment("PYTHON_EXEC", FrameworkRuns.python());
    muster.environment("HF_HUB_OFFLINE", "1");
    var words = new ArrayList<>(elastic ? List.of("--elastic", "--spares=0") : List.<String>of());
    var script = FrameworkRuns.SCRIPTS.resolve("own_end/with_" + loop + ".py").toString();
    words.addAll(List.of("--nproc-per-node=2", script, way));
    var run = muster.run(words.toArray(String[]::new));
    run.awaitStep(10);
    return run;
  }

  private static void assertEndedItself(MusterProcess run, int exitCode, boolean musterSaves) {
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(exitCode);
    var result = run.awaitResult();
    assertThat(result.state()).isEqualTo(RunState.CANCELLED);
    assertThat(result.checkpointStep() >= 10).as(run.output()).isEqualTo(musterSaves);
    for (var line : List.of("script: finally", "script: atexit")) {
      assertThat(run.output().lines()).filteredOn(each -> each.endsWith(line)).hasSize(2);
    }
  }

  @ParameterizedTest
  @RoutineCases({1, 4, 5, 8, 9, 11})
  @CsvSource({
    "trainer, true, true",
    "trainer, false, true",
    "lightning, true, true",
    "lightning, false, true",
    "accelerate, true, true",
    "accelerate, false, false",
    "resumable, true, true",
    "resumable, false, true",
    "elastic, true, true",
    "plain, true, false",
    "plain, false, false"
  })
  void givenHandlerThatSetsFlag_whenTerminated_thenTheLoopSavesAndTheRunIsStopped(
      String loop, boolean elastic, boolean musterSaves) {
    var run = training(loop, "flag", elastic);
    ProcessTable.signal(run.pid(), "TERM");
    assertEndedItself(run, 143, musterSaves);
    assertThat(run.output()).contains("script: saved by 2 ranks");
  }

  @ParameterizedTest
  @CsvSource({"true", "false"})
  void givenHandlerThatSetsFlag_whenAllProcessesAreTerminated_thenMusterSavesFirst(
      boolean elastic) {
    var run = training("trainer", "flag", elastic);
    run.processes().forEach(process -> ProcessTable.signalIfAlive(process.pid(), "TERM"));
    assertEndedItself(run, 143, true);
    assertThat(run.output()).contains("script: saved by 2 ranks");
  }

  @ParameterizedTest
  @CsvSource({"trainer, true", "trainer, false", "resumable, true"})
  void givenExceptKeyboardInterrupt_whenCtrlC_thenItSavesInItsGroup(String loop, boolean elastic) {
    var run = training(loop, "interrupt", elastic);
    ProcessTable.signal(run.pid(), "INT");
    assertEndedItself(run, 130, true);
    assertThat(run.output()).contains("script: saved by 2 ranks");
  }

  @ParameterizedTest
  @CsvSource({"true", "false"})
  void givenLightningWithoutHandler_whenTerminated_thenItsExceptionUnwindsTheScript(
      boolean elastic) {
    var run = training("lightning", "none", elastic);
    ProcessTable.signal(run.pid(), "TERM");
    assertEndedItself(run, 143, true);
  }
}
