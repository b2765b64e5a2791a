package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs on a PyTorch that has renamed private names which Muster uses. */
@Tag("scripts")
@Timeout(Await.TEST_SECONDS)
class RenamedTorchTest {
  private static final String DDP = "nn/parallel/distributed.py";
  private static final String FUNCTION = "elastic_function.py";
  private static final String FOR_RECOVERY = "_sync_module_states";

  @RegisterExtension final MusterRuns muster = new MusterRuns();
  @RegisterExtension final MusterRuns reference = new MusterRuns();

  private RenamedLibrary torch(String python) throws IOException {
    return new RenamedLibrary(python, "torch", sitePackages());
  }

  private Path sitePackages() {
    return muster.directory().resolve("site-packages");
  }

  private FrameworkRuns runs(String python, String script) {
    var path =
        String.join(
            File.pathSeparator,
            sitePackages().toString(),
            FrameworkRuns.SCRIPTS.resolve("toy").toString(),
            Path.of("../python").toAbsolutePath().toString());
    return new FrameworkRuns(muster, script)
        .environment("PYTHON_EXEC", python)
        .environment("PYTHONPATH", path)
        .realTorchrun()
        .withoutSpares();
  }

  @Test
  void givenUnchangedScript_whenRankIsKilled_thenItIsRestartedAsWhole() throws IOException {
    var python = Libraries.python("pytorch");
    torch(python).rename(FOR_RECOVERY, DDP, "distributed/utils.py");
    var runs = runs(python, "toy_script.py");
    var run = runs.elastic("1@step=5");
    runs.assertSucceeded(run, 1);
    runs.assertSameAsTorchrun(run);
    assertThat(runs.processesOf(0)).hasSize(2);
    assertThat(run.output())
        .containsPattern("restarted as a whole after a failure, because torch \\S+ has no _sync")
        .containsOnlyOnce(FOR_RECOVERY + "(")
        .doesNotContain("Traceback");
  }

  @ParameterizedTest(name = "on the oldest PyTorch: {0}")
  @ValueSource(booleans = {true, false})
  void givenElasticFunction_whenRankIsKilled_thenNewProcessesResumeFromSnapshot(boolean oldest)
      throws IOException {
    var python = oldest ? Torch.oldest() : Libraries.python("pytorch");
    torch(python).rename(FOR_RECOVERY, DDP, "distributed/utils.py");
    var runs = runs(python, FUNCTION).flags("-Dmuster.checkpoint.memory-every=4");
    var run = runs.elastic("1@forward=22");
    runs.assertSucceeded(run, 1);
    var expected = oldest ? undisturbed(python) : runs.underTorchrun();
    assertThat(runs.results()).hasSize(2).isEqualTo(expected);
    assertThat(runs.processesOf(0)).hasSize(2);
    assertThat(runs.lines("steps.log")).filteredOn(line -> line.endsWith(" 1")).hasSize(2);
    assertThat(run.output())
        .containsOnlyOnce("restarted as a whole from its newest snapshot after a failure, because")
        .doesNotContain("Traceback");
  }

  @Test
  void givenNameOfOneCheck_whenRankIsKilled_thenOnlyThatCheckIsOff() throws IOException {
    var python = Torch.quickest();
    torch(python)
        .rename("_join_config", DDP, "distributed/algorithms/join.py")
        .rename("_ddp_init_helper", DDP);
    var runs = runs(python, FUNCTION);
    var run = runs.elastic("1@forward=22");
    runs.assertSucceeded(run, 1);
    assertThat(runs.results()).hasSize(2).isEqualTo(undisturbed(python));
    assertThat(runs.processesOf(0)).hasSize(1);
    assertThat(run.output())
        .containsOnlyOnce("which Muster relies on")
        .contains("replicas are not compared (muster.checks.replicas), because torch ");
  }

  /** Without a kill and with the installed PyTorch; the torchrun of 1.13 has other flags. */
  private Map<String, String> undisturbed(String python) {
    var runs = new FrameworkRuns(reference, FUNCTION).environment("PYTHON_EXEC", python);
    runs.assertSucceeded(runs.withoutSpares().elastic(), 0);
    return runs.results();
  }
}
