package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Runs of frameworks that earlier releases stored resume, also after an upgrade of the framework.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
@Tag("gate")
@Tag("newest")
class StoredTrainerTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private final StoredScripts stored = new StoredScripts(muster);

  /** The run was stopped under transformers 5.18 and PyTorch 2.13; only its checkpoints remain. */
  @Test
  void givenCheckpointsOfOlderLibraries_whenTheLineIsRepeated_thenItEndsWithTheRecordedResult()
      throws Exception {
    var run = stored.resume("29a0adb9", "named-trainer", "llama", "--elastic");

    assertThat(run.startSteps()).containsExactly(132L);
    run.assertResult(0.1, 1941.51);
  }

  /** The second number is state in the script's own objects. Both are as under torchrun. */
  @ParameterizedTest
  @CsvSource({
    "trainer-in-place, 63, 154.22, 158.20",
    "lightning, 65, 49.24, 82.95",
    "accelerate, 64, 48.74, 86.01"
  })
  void givenStateOfScriptsOwnObjects_whenTheLineIsRepeated_thenItEndsWithTheRecordedResult(
      String archive, long step, double weights, double own) throws Exception {
    var run = stored.resume("bf99cbe1", archive, "stored", "--elastic");

    assertThat(run.startSteps()).containsExactly(step);
    run.assertResult(0.05, weights, own);
  }

  @Test
  void givenFilesOfTrainersOwnSave_whenTheLineIsRepeated_thenItEndsWithTheRecordedResult()
      throws Exception {
    var run = stored.resume("bf99cbe1", "trainer-from-memory", "stored");

    assertThat(run.output()).contains("resumed from the snapshot of step 63");
    run.assertResult(0.05, 154.22, 158.20);
  }

  @ParameterizedTest
  @CsvSource({
    "loop-ddp, 143.57, 17.43",
    "loop-fsdp2, 143.57, 17.43",
    "trainer-from-memory, 154.22, 158.20"
  })
  void givenUnsignedSnapshots_whenTheLineIsRepeated_thenItEndsWithTheRecordedResult(
      String archive, double weights, double own) throws Exception {
    var run = stored.resume("a9c69ac7", archive, "stored");

    assertThat(run.output()).containsPattern("resumed from the snapshot of step 6[23]");
    run.assertResult(0.05, weights, own);
  }

  @Test
  void givenAnUnnamedRun_whenResumed_thenItEndsWithTheRecordedResult() throws Exception {
    var work = stored.unpack("a9c69ac7", "unnamed-trainer");
    var former = work.resolve("runs/20270104-232742-55cf");
    var folder =
        new RunFolder(Files.move(former, former.resolveSibling(ProcessTable.unique("stored"))));
    var job = Files.readString(folder.job());
    Files.writeString(folder.job(), job.replace("/srv/venv/bin/python3", Libraries.frameworks()));

    var run =
        StoredScripts.finish(muster.command(folder, "run", "--resume", "" + folder.root()), folder);

    assertThat(run.startSteps()).endsWith(61L);
    assertThat(folder.root().resolve(".gitignore")).hasContent("*");
    run.assertResult(0.05, 154.22, 158.20);
  }
}
