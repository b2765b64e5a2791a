package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.RunFolder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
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
  private static final Pattern RESULT = Pattern.compile("RESULT ([0-9. ]+)");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** It was stopped under transformers 5.18 and PyTorch 2.13, and only its checkpoints are left. */
  @Test
  void givenCheckpointsOfOlderLibraries_whenTheLineIsRepeated_thenItEndsWithTheRecordedResult()
      throws Exception {
    var run = resume("29a0adb9", "named-trainer", "llama", "--elastic");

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
    var run = resume("bf99cbe1", archive, "stored", "--elastic");

    assertThat(run.startSteps()).containsExactly(step);
    run.assertResult(0.05, weights, own);
  }

  @Test
  void givenFilesOfTrainersOwnSave_whenTheLineIsRepeated_thenItEndsWithTheRecordedResult()
      throws Exception {
    var run = resume("bf99cbe1", "trainer-from-memory", "stored");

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
    var run = resume("a9c69ac7", archive, "stored");

    assertThat(run.output()).containsPattern("resumed from the snapshot of step 6[23]");
    run.assertResult(0.05, weights, own);
  }

  @Test
  void givenAnUnnamedRun_whenResumed_thenItEndsWithTheRecordedResult() throws Exception {
    var work = unpack("a9c69ac7", "unnamed-trainer");
    var stored = work.resolve("runs/20270104-232742-55cf");
    var folder =
        new RunFolder(Files.move(stored, stored.resolveSibling(ProcessTable.unique("stored"))));
    var job = Files.readString(folder.job());
    Files.writeString(folder.job(), job.replace("/srv/venv/bin/python3", Libraries.frameworks()));

    var run = finish(muster.command(folder, "run", "--resume", "" + folder.root()), folder);

    assertThat(run.startSteps()).endsWith(61L);
    assertThat(folder.root().resolve(".gitignore")).hasContent("*");
    run.assertResult(0.05, 154.22, 158.20);
  }

  private record Resumed(String output, List<Long> startSteps) {
    void assertResult(double tolerance, double... expected) {
      assertThat(RESULT.matcher(output).results().map(each -> each.group(1).split(" ")))
          .as(output)
          .isNotEmpty()
          .allSatisfy(words ->
              assertThat(Arrays.stream(words).mapToDouble(Double::parseDouble).toArray())
                  .containsExactly(expected, within(tolerance)));
    }
  }

  private Path unpack(String release, String archive) throws Exception {
    var packed = getClass().getResource("/stored/%s/%s.tar.gz".formatted(release, archive));
    var tar =
        new ProcessBuilder("tar", "xzf", Path.of(packed.toURI()).toString())
            .directory(muster.directory().toFile())
            .inheritIO()
            .start();
    assertThat(tar.waitFor()).isZero();
    muster.workIn(muster.directory().resolve(archive));
    muster.environment("PYTHON_EXEC", Libraries.frameworks());
    return muster.directory().resolve(archive);
  }

  private Resumed resume(String release, String archive, String name, String... flags)
      throws Exception {
    unpack(release, archive);

    // The folder around the run's has a unique name, by which its processes are found.
    var around = new RunFolder(muster.directory().resolve(ProcessTable.unique("stored")));
    var folder = new RunFolder(around.root().resolve(name));
    var words = new ArrayList<>(List.of("run", "--run-dir", folder.root().toString()));
    words.addAll(List.of(flags));
    words.addAll(List.of("--name", name, "--checkpoints", "checkpoints"));
    words.addAll(List.of("--nproc-per-node", "2", "train.py"));

    return finish(muster.command(around, words.toArray(String[]::new)), folder);
  }

  private static Resumed finish(MusterProcess run, RunFolder folder) throws Exception {
    assertThat(run.awaitExit()).as(run.output()).isZero();
    var groups = new EventTail(folder.events()).poll().stream().map(GroupFormed::in);
    return new Resumed(
        run.output(), groups.flatMap(Optional::stream).map(GroupFormed::startStep).toList());
  }
}
