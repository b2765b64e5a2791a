package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A model sharded over a device mesh. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class MeshScriptTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** The one of {@code muster bench script-kills --mesh}. */
  private static String script() {
    return Path.of("../benchmarks/src/main/resources/dev/muster/benchmarks/torchrun/meshes.py")
        .toAbsolutePath()
        .normalize()
        .toString();
  }

  @Test
  void givenAShardThatTwoRanksHold_whenOneOfThemDies_thenItsSuccessorGetsItFromTheOther() {
    muster.environment("PYTHON_EXEC", Torch.current());
    var parameters = muster.directory().resolve("parameters");
    var run =
        muster.run(
            "--elastic", "--nproc-per-node", "4", script(), "hsdp", "120", "0.02", "" + parameters);
    run.awaitStep(10);
    var before = MusterProcess.pids(run.awaitRecoveries(0));
    ProcessTable.kill(before.getLast());
    run.awaitRecoveries(1);
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isZero();
    assertThat(result.recoveries()).as(run.output()).isNotEmpty();
    // One for each group that ended: the step that was under way. A snapshot would cost more.
    long former = 1;
    for (var recovery : result.recoveries()) {
      assertThat(recovery.stepsRedone())
          .as(run.output())
          .isLessThanOrEqualTo(recovery.generation() - former);
      former = recovery.generation();
    }
    assertThat(result.samples().exactlyOnce()).isTrue();
    assertThat(parameters).isNotEmptyFile();
  }
}
