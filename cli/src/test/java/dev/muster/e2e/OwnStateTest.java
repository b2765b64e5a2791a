package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A run resumes only its own state, and all of it. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class OwnStateTest {
  private static final String SCRIPT = "own_state.py";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenDatedFolderRefusalAndGather_whenRankZeroIsKilled_thenTheOtherKeepsItsProcess() {
    var runs = new FrameworkRuns(muster, SCRIPT, "dated", "refuses", "gathers").withoutSpares();
    var run = runs.elastic("0@step=7");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 1);
    assertThat(runs.processesOf(1)).hasSize(1);
    assertThat(run.output()).contains("new processes work in", "is this run's own output");
  }

  @Test
  void givenParametersThatDdpIgnores_whenRankIsKilled_thenEachRankResumesWithItsOwn() {
    var runs = new FrameworkRuns(muster, SCRIPT, "heads").withoutSpares();
    var run = runs.flags("-Dmuster.checkpoint.memory-every=2").elastic("1@step=7");

    runs.assertSameAsTorchrun(run);
    assertThat(runs.assertSucceeded(run, 1).inDoubt()).isEmpty();
    assertThat(run.output())
        .contains("each rank trains its own `head.weight`", "resumed from the snapshot of step");
  }

  /** Both folds have one output folder, so only the stored note tells them apart. */
  @ParameterizedTest
  @CsvSource({"--nnodes=1, its training has ended", "--elastic, now skips its first training"})
  void givenSecondFold_whenRequeuedWithoutRunFolder_thenItGetsNoStateOfTheFirst(
      String flag, String line) {
    final var runs = new FrameworkRuns(muster, SCRIPT, "folds");
    muster.environment("PYTHON_EXEC", FrameworkRuns.python());
    muster.environment("PYTHONPATH", FrameworkRuns.SCRIPTS.toString());
    muster.environment("FAILS_AT", "21");
    var stopped = onNewHost(flag);
    assertThat(stopped.awaitExit()).as(stopped.output()).isNotZero();

    muster.environment("FAILS_AT", "never");
    var run = onNewHost(flag);

    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output()).contains(line);
    assertThat(runs.results()).isEqualTo(runs.underTorchrun());
  }

  private MusterProcess onNewHost(String flag) {
    var around = new RunFolder(muster.directory().resolve(ProcessTable.unique("host")));
    var words = new ArrayList<>(List.of("run", "--run-dir", around.root() + "/folds", flag));
    words.addAll(List.of("--name", "folds", "--checkpoints", "saved", "--max-restarts", "0"));
    words.addAll(List.of("-Dmuster.checkpoint.memory-every=2", "-Dmuster.checkpoint.persist=1ms"));
    words.addAll(List.of("--spares", "0", "--nproc-per-node", "2"));
    words.addAll(List.of(FrameworkRuns.SCRIPTS.resolve(SCRIPT).toString(), "folds"));
    return muster.command(around, words.toArray(String[]::new));
  }
}
