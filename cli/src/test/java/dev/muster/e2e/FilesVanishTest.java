package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A run keeps its state and ends in order when its files are deleted. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class FilesVanishTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenJavaWorkers_whenAllFilesVanish_thenTheLastStepIsSaved() {
    var run = muster.run(SmallModel.flags(2, 1_000_000, "--spares", "0"));

    emptySharedMemoryAndKillRank(run);
    deleteRunFolder(run);
    stop(run);
  }

  @Test
  void givenElasticScript_whenAllFilesVanish_thenResumesFromTheLastStep() {
    muster.environment("PYTHON_EXEC", Torch.quickest());
    String script = Torch.script("endless.py").toString();
    var run = muster.run("--elastic", "--nproc-per-node", "2", "--spares", "0", script);

    emptySharedMemoryAndKillRank(run);
    deleteRunFolder(run);
    long saved = stop(run);
    var resumed = muster.command(run.folder(), "run", "--resume", run.folder().root().toString());
    resumed.awaitProgress("training", FilesVanishTest::trains);

    assertThat(resumed.events("generation.formed").getLast().text()).contains("step " + saved);
    stop(resumed);
  }

  private static boolean trains(Progress progress) {
    return progress.state() == RunState.RUNNING;
  }

  private static void emptySharedMemoryAndKillRank(MusterProcess run) {
    run.awaitStep(5);
    delete(run, run.folder().shared());
    ProcessTable.kill(run.rankPid(1));
    run.awaitEvent("files.lost", event -> event.text().contains("enable-linger"));
    assertThat(run.awaitRecoveries(1).step()).isGreaterThanOrEqualTo(5);
  }

  private static void deleteRunFolder(MusterProcess run) {
    delete(run, run.folder().root());
    run.awaitEvent("files.lost", event -> event.text().contains("was deleted"));
    run.awaitProgress("training", FilesVanishTest::trains);
  }

  /** Like {@code rm -r}, and again if that fails because a file has appeared meanwhile. */
  private static void delete(MusterProcess run, Path folder) {
    run.await(
        "the deletion of " + folder,
        () -> {
          try {
            Folders.delete(folder);
            return Optional.of(folder);
          } catch (UncheckedIOException fileAppeared) {
            return Optional.empty();
          }
        });
  }

  private static long stop(MusterProcess run) {
    ProcessTable.signal(run.pid(), "TERM");
    run.awaitExit();
    var result = run.awaitResult();
    assertThat(result.checkpointStep()).isPositive().isEqualTo(result.steps());
    assertThat(run.output()).doesNotContain("\tat ", "invariant", "died (exit value 70)");
    return result.checkpointStep();
  }
}
