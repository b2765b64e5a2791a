package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.RunFolder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A Trainer run that an earlier release stored resumes after an upgrade of transformers too. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
@Tag("gate")
@Tag("newest")
class StoredTrainerTest {
  private static final Pattern RESULT = Pattern.compile("RESULT ([0-9.]+)");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** It was stopped under transformers 5.18 and PyTorch 2.13, and only its checkpoints are left. */
  @Test
  void givenCheckpointsOfOlderLibraries_whenTheLineIsRepeated_thenItEndsWithTheRecordedResult()
      throws Exception {
    var archive = getClass().getResource("/stored/29a0adb9/named-trainer.tar.gz");
    var tar =
        new ProcessBuilder("tar", "xzf", Path.of(archive.toURI()).toString())
            .directory(muster.directory().toFile())
            .inheritIO()
            .start();
    assertThat(tar.waitFor()).isZero();
    muster.workIn(muster.directory().resolve("named-trainer"));
    muster.environment("PYTHON_EXEC", Libraries.frameworks());

    // The folder around the run's has a unique name, by which its processes are found.
    var around = new RunFolder(muster.directory().resolve(ProcessTable.unique("stored")));
    var folder = new RunFolder(around.root().resolve("llama"));
    var line = "--name llama --checkpoints checkpoints --elastic --nproc-per-node 2 train.py";
    var words = new ArrayList<>(List.of("run", "--run-dir", folder.root().toString()));
    words.addAll(List.of(line.split(" ")));

    var run = muster.command(around, words.toArray(String[]::new));

    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(new EventTail(folder.events()).poll())
        .flatExtracting(event -> GroupFormed.in(event).stream().toList())
        .extracting(GroupFormed::startStep)
        .containsExactly(132L);
    assertThat(RESULT.matcher(run.output()).results().map(each -> Double.valueOf(each.group(1))))
        .isNotEmpty()
        .allSatisfy(sum -> assertThat(sum).isCloseTo(1941.51, within(0.1)));
  }
}
