package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.suite.RoutineCases;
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

/** After recoveries, TensorBoard, MLflow and offline W&amp;B show what they show without any. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class LoggersTest {
  private static final String[] KILLS = {"0@step=7", "1@step=14"};
  private static final String ONE_RUN = "runs [1, 1, 1] points [16, 16, 16]";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @ParameterizedTest
  @RoutineCases({1, 3})
  @ValueSource(strings = {"trainer", "lightning", "accelerate", "function"})
  void givenRecoveryInPlace_whenEachRankDies_thenThereIsOneRunWithEachStepOnce(String kind) {
    var runs = script(kind);

    var run = runs.elastic(KILLS);

    assertOneRun(runs, run);
    runs.assertSucceeded(run, KILLS.length);
    assertThat(run.output()).doesNotContain("does not recover in place", "a step twice");
  }

  /**
   * Trainer resumes from memory, two others from checkpoints, and Accelerate's loop from step 0.
   */
  @ParameterizedTest
  @RoutineCases({2, 4})
  @ValueSource(strings = {"trainer", "lightning", "accelerate", "plain"})
  void givenRestarts_whenEachRankDies_thenThereIsOneRunWithEachStepOnce(String kind) {
    var runs = script(kind).restartedAsWhole().flags("-Dmuster.checkpoint.memory-every=4");

    var run = runs.elastic(KILLS);

    assertOneRun(runs, run);
    runs.assertSucceeded(run, KILLS.length);
  }

  @Test
  void givenNoReplacement_whenRankZeroDies_thenTheSurvivorContinuesItsRuns() {
    var runs = script("trainer").flags("--min-workers", "1", "--no-replace");

    runs.assertSucceeded(runs.elastic("0@step=7"), 1);

    assertThat(runs.results().get("result.0")).contains(ONE_RUN);
  }

  @Test
  void givenNamedRun_whenItIsRequeuedWithoutItsRunFolder_thenThereIsOneRun() throws IOException {
    var runs = script("plain").restartedAsWhole();
    var name = ProcessTable.unique("logged");
    var home = muster.directory().resolve("runs");
    var folder = new RunPointer(name, "").nodeFolder(home.resolve(name), new NodeId("n0"));
    var flags = "--name %s --checkpoints saved --node-rank 0".formatted(name).split(" ");
    final var hold = Files.createFile(muster.directory().resolve("hold"));
    var first = runs.node(folder, flags);
    first.awaitStep(11);
    ProcessTable.signal(first.pid(), "TERM");
    assertThat(first.awaitExit()).as(first.output()).isEqualTo(143);
    Files.delete(hold);
    Files.move(home, home.resolveSibling("runs-of-another-host"));

    assertOneRun(runs, runs.node(folder, flags));
  }

  private FrameworkRuns script(String kind) {
    var client = Path.of("../python").toAbsolutePath().normalize();
    var script = kind.equals("accelerate") ? "logging_accelerate.py" : "logging_script.py";
    return new FrameworkRuns(muster, script, kind)
        .libraries("streams")
        .environment("PYTHONPATH", FrameworkRuns.SCRIPTS + File.pathSeparator + client)
        .withoutSpares();
  }

  private static void assertOneRun(FrameworkRuns runs, MusterProcess run) {
    runs.assertSameAsTorchrun(run);
    assertThat(runs.results().get("result.0")).contains(ONE_RUN);
    assertThat(run.output())
        .contains("MLflow continues the run", "Weights & Biases continues the run")
        .doesNotContain("muster: cannot", "logs to a new run", "keeps the first values");
  }
}
