package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Unchanged scripts of training frameworks without {@code --elastic}: restarted as a whole. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class RestartedFrameworksTest {
  private static final Pattern STOPPED = Pattern.compile("muster: stopped after step (\\d+), ");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess run(String script, String... flags) {
    muster.environment("PYTHON_EXEC", FrameworkRuns.python());
    muster.environment("HF_HUB_OFFLINE", "1");
    var file = Torch.script("restarted/" + script).toString();
    var words = new ArrayList<>(List.of(flags));
    words.addAll(List.of("--nproc-per-node=2", "--no-preload", "-Dmuster.job.hang.floor=2s", file));
    return muster.run(words.toArray(String[]::new));
  }

  private Path file(String name) {
    return muster.directory().resolve(name);
  }

  /** Sends SIGTERM once the restarted ranks have made so many steps; returns the last step. */
  private static long stopAfter(MusterProcess run, long step) {
    var progress = run.awaitProgress("steps", p -> p.generation() == 2 && p.step() > step);
    assertThat(progress.loss()).isPositive();
    ProcessTable.signal(run.pid(), "TERM");
    assertThat(run.awaitExit()).isEqualTo(143);
    assertThat(run.output()).contains("restarts            1");
    var stopped = STOPPED.matcher(run.output());
    assertThat(stopped.find()).as(run.output()).isTrue();
    long last = Long.parseLong(stopped.group(1));
    assertThat(run.awaitResult().steps()).isEqualTo(last);
    return last;
  }

  @ParameterizedTest
  @RoutineCases(1)
  @CsvSource({
    "0, 'checkpoint-8, the newest checkpoint of this run'",
    "100, resumed from the snapshot of step 8"
  })
  void givenTrainerWithoutResumeCode_whenKilledInSaveAndStopped_thenItResumesAndSaves(
      int snapshotsEvery, String line) {
    var run = run("with_trainer.py", "-Dmuster.checkpoint.memory-every=" + snapshotsEvery);
    long last = stopAfter(run, 110);
    assertThat(run.progress().steps()).isEqualTo(100_000);
    assertThat(run.output())
        .contains("same parameters: True", line)
        .contains("calm has no checkpoint to resume from yet")
        .containsOnlyOnce("checkpoint-12 is torn")
        .doesNotContain("] exported");
    assertThat(file(".killed.torn/checkpoint-12.torn/optimizer.pt")).exists();
    assertThat(file("stopped/checkpoint-" + last + "/trainer_state.json")).exists();
    assertThat(file("stopped/checkpoint-" + last + "/rng_state_1.pth")).exists();
    assertThat(run.events("worker.hung")).as("a slow evaluation is no hang").isEmpty();
  }

  @ParameterizedTest
  @RoutineCases(2)
  @CsvSource({"0, skipped the 4 batches", "100, resumed from the snapshot of step 14"})
  void givenLightning_whenOneRankHangsAndLaterStopped_thenItResumesWithinTheEpochAndSaves(
      int snapshotsEvery, String line) {
    var run = run("with_lightning.py", "-Dmuster.checkpoint.memory-every=" + snapshotsEvery);
    long last = stopAfter(run, 40);
    assertThat(run.progress().steps()).isEqualTo(100_000);
    assertThat(run.output())
        .contains("same parameters: True", line)
        .contains("rank 1 (worker n0/1) hangs in step 18")
        .containsOnlyOnce("last.ckpt is torn");
    assertThat(run.output()).as("Lightning ends with an exception").contains("] exported");
    assertThat(file(".killed.torn/last.ckpt.torn")).hasSize(1000);
    assertThat(file("stopped/last.ckpt")).exists();
    assertThat(file("stopped")).isDirectoryContaining("glob:**step=" + last + ".ckpt");
  }
}
