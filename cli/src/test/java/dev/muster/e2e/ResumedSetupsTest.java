package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.io.File;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The scripts of {@code test_resumed.py}, which mocks the agent, resume from a real agent. */
@Timeout(Await.TEST_SECONDS)
@Tag("resumes")
class ResumedSetupsTest {
  private static final Path PYTHON = Path.of("../python").toAbsolutePath().normalize();

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns script(String line) {
    var words = line.split(" ");
    var script = PYTHON.resolve("tests/frameworks/resumed_" + words[0] + ".py");
    return new FrameworkRuns(muster, "" + script, Arrays.copyOfRange(words, 1, words.length))
        .environment("PYTHONPATH", FrameworkRuns.SCRIPTS + File.pathSeparator + PYTHON)
        .withoutSpares()
        .flags("-Dmuster.checkpoint.memory-every=2");
  }

  private static void assertResumes(FrameworkRuns runs) {
    var run = runs.libraries("deepspeed").elastic("1@step=3");

    runs.assertSameAsTorchrun(run);
    assertThat(runs.assertSucceeded(run, 1).inDoubt()).isEmpty();
    assertThat(run.output()).contains("resumed from the snapshot of step 2");
  }

  @ParameterizedTest
  @RoutineCases({1, 4})
  @ValueSource(strings = {"trainer zero1", "trainer qlora", "loop zero3", "loop pipeline"})
  void givenSetupOnCpus_whenRankIsKilled_thenItResumesAndEndsAsUnderTorchrun(String line) {
    assertResumes(script(line).environment("DS_ACCELERATOR", "cpu"));
  }

  @ParameterizedTest
  @RoutineCases(3)
  @ValueSource(strings = {"lightning full", "lightning zero2", "lightning zero3"})
  void givenSetupOnGpus_whenRankIsKilled_thenItResumesAndEndsAsUnderTorchrun(String line) {
    assertResumes(script(line).onEmulatedGpus().environment("DS_ACCELERATOR", "cuda"));
  }
}
