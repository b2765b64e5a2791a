package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import dev.muster.protocol.run.GroupFormed;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * On each release of transformers, a Trainer script ends with torchrun's weights and logged losses
 * after a kill, the loss of all ranks, and a stop.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class TrainerConformanceTest {
  private static final String SCRIPT = "trainer_conformance.py";
  private static final String FALLS_BACK = "the script does not recover in place";
  private static final int STOP_AT = 17;
  private static final int STEPS = 28;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  @Tag("versions")
  void givenTheOldestTransformers_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    assertConforms(Libraries.python("oldest"));
  }

  @Test
  @Tag("versions")
  void givenTransformers5dot6_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    assertConforms(Libraries.python("transformers-5.6"));
  }

  @Test
  @Tag("versions")
  void givenTransformers5dot18_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    assertConforms(Libraries.python("transformers-5.18"));
  }

  @Test
  @Tag("versions")
  void givenTransformers5dot23_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    assertConforms(Libraries.python("transformers-5.23"));
  }

  @Test
  @Tag("gate")
  @Tag("newest")
  void givenTodaysTransformers_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    assertConforms(new FrameworkRuns(muster, SCRIPT).cold());
  }

  @Test
  void givenRenamedPrivateMethod_whenKilled_thenOneLineSaysSoAndItEndsAsUnderTorchrun()
      throws IOException {
    var copy = transformersWith("_save_checkpoint", "_write_checkpoint");
    var runs =
        new FrameworkRuns(muster, SCRIPT, "restarted")
            .realTorchrun()
            .withoutSpares()
            .environment("PYTHONPATH", copy + File.pathSeparator + FrameworkRuns.SCRIPTS);

    var run = runs.elastic("1@step=10");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 1);
    assertThat(run.output().lines().filter(line -> line.contains("_save_checkpoint")))
        .singleElement()
        .asString()
        .contains(FALLS_BACK, "has no Trainer._save_checkpoint");
    assertThat(run.output()).contains("training resumes after step 6");
  }

  private void assertConforms(String python) {
    assertConforms(
        new FrameworkRuns(muster, SCRIPT).realTorchrun().environment("PYTHON_EXEC", python));
  }

  private void assertConforms(FrameworkRuns runs) {
    muster.environment("STOP_AT", "" + STOP_AT);
    var first = runs.elastic("1@step=4", "*@step=11");
    var waiting = muster.directory().resolve("awaits-stop");
    first.await("the step of the stop", () -> Optional.of(waiting).filter(Files::exists));
    ProcessTable.signal(first.pid(), "TERM");
    assertThat(first.awaitExit()).as(first.output()).isEqualTo(143);
    var stopped = first.awaitResult();
    assertThat(stopped.checkpointStep()).isBetween(STOP_AT - 1L, STEPS - 1L);
    assertThat(runs.processesOf(0)).as("rank 0 outlives the kill of rank 1").hasSize(2);
    assertThat(startSteps(first).get(1)).as("the step after the kill").isBetween(3L, 4L);

    muster.environment("STOP_AT", "");
    var second = muster.command(first.folder(), "run", "--resume", "" + first.folder().root());

    assertThat(runs.assertSameAsTorchrun(second).steps()).isEqualTo(STEPS);
    runs.assertSucceeded(second, 3);
    assertThat(startSteps(second)).last().isEqualTo(stopped.checkpointStep());
    assertThat(first.output() + second.output()).doesNotContain(FALLS_BACK, "Traceback");
  }

  private static List<Long> startSteps(MusterProcess run) {
    return run.events().stream()
        .flatMap(event -> GroupFormed.in(event).stream())
        .map(GroupFormed::startStep)
        .toList();
  }

  /** Returns a folder with a copy of the package, of which all but trainer.py are links. */
  private Path transformersWith(String name, String renamed) throws IOException {
    var where = "import importlib.util as u; print(u.find_spec('transformers').origin)";
    var found = Programs.output(List.of(Libraries.frameworks(), "-c", where), Await.LONG);
    var original = Path.of(found.orElseThrow().strip()).getParent();
    var copy = Files.createDirectories(muster.directory().resolve("site-packages/transformers"));
    try (var entries = Files.newDirectoryStream(original)) {
      for (var entry : entries) {
        var file = entry.getFileName().toString();
        if (file.equals("trainer.py")) {
          var source = Files.readString(entry);
          assertThat(source).contains("def " + name + "(");
          Files.writeString(copy.resolve(file), source.replaceAll("\\b" + name + "\\b", renamed));
        } else if (!file.equals("__pycache__")) {
          Files.createSymbolicLink(copy.resolve(file), entry);
        }
      }
    }
    return copy.getParent();
  }
}
