package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.nio.file.Path;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Scripts that resume from memory take a snapshot in every step, on emulated GPUs. */
@Timeout(Await.TEST_SECONDS)
@Tag("engines")
class GpuSnapshotsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** The output is that of a script which imports {@code snapshot_waits}. */
  static void assertOnlyTheFirstWaits(String output) {
    assertThat(output).contains("the first snapshot waits for the GPU");
    assertThat(output.lines()).noneMatch(line -> line.contains("a later snapshot waits"));
  }

  private FrameworkRuns runs(String... arguments) {
    return new FrameworkRuns(muster, "changes_in_forward.py", arguments)
        .onEmulatedGpus()
        .libraries("deepspeed")
        .environment(
            "PYTHONPATH", FrameworkRuns.SCRIPTS + ":" + Path.of("../python").toAbsolutePath())
        .environment("DS_ACCELERATOR", "cuda")
        .realTorchrun()
        .restartedAsWhole()
        .withoutSpares()
        .flags("--max-restarts", "20", "-Dmuster.checkpoint.memory-every=1");
  }

  @ParameterizedTest
  @RoutineCases(2)
  @ValueSource(strings = {"plain", "zero2", "zero3"})
  void givenStateThatTheForwardPassChanges_whenKilledTenTimes_thenNoSnapshotHasWaitedOrIsWrong(
      String kind) {
    var runs = runs(kind);
    var kills = IntStream.rangeClosed(2, 11).mapToObj(n -> n % 2 + "@step=" + 2 * n);
    var run = runs.elastic(kills.toArray(String[]::new));
    runs.assertSucceeded(run, 10);
    runs.assertSameAsTorchrun(run);
    assertOnlyTheFirstWaits(run.output());
    assertThat(run.output())
        .contains("resumed from the snapshot")
        .doesNotContain("cannot take a snapshot");
  }

  @Test
  void givenChangesThatNoEarlierStepHad_whenKilledAfterThem_thenTheResultIsExact() {
    var runs = runs("plain", "rarely");
    var run = runs.elastic("0@step=5", "1@step=13", "0@step=20");
    runs.assertSucceeded(run, 3);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output()).contains("cannot take a snapshot of step 12");
  }
}
