package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Unchanged scripts for Hugging Face Trainer and TRL recover in place. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class HuggingFaceTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenTrainer_whenRanksDieInStepsEvaluationAndSave_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "trainer.py");

    var run = runs.elastic("1@step=4", "0@computing-8", "1@evaluating-11", "0@saving-22");

    runs.assertSameAsTorchrun(run);
    assertRecoveredInPlace(runs, run, 4);
  }

  @Test
  void givenTrlWithLora_whenRanksDie_thenItEndsAsUnderTorchrunWithTheSameMetrics() {
    var runs = new FrameworkRuns(muster, "trl_lora.py");

    var run = runs.elastic("1@step=3", "0@computing-7", "1@evaluating-8");

    runs.assertSameAsTorchrun(run);
    assertRecoveredInPlace(runs, run, 3);
  }

  @Test
  void givenFamilyThatOnlyTransformersKnows_whenPlanned_thenItCountsWithoutRemoteCode()
      throws IOException {
    var folder = muster.directory();
    Files.writeString(folder.resolve("own.py"), "raise SystemExit(3)\n");
    Files.writeString(
        folder.resolve("config.json"),
        """
        {"model_type": "dots1", "num_hidden_layers": 4, "first_k_dense_replace": 1,
         "n_routed_experts": 8, "n_shared_experts": 1, "num_experts_per_tok": 2, "x": Infinity,
         "auto_map": {"AutoConfig": "own.Config", "AutoModelForCausalLM": "own.Model"}}
        """);
    muster.environment("PYTHON_EXEC", FrameworkRuns.python());

    var plan =
        muster.command(
            new RunFolder(folder), "plan", "--model", ".", "--gpus", "8xH100", "--mesh", "dp,ep=8");

    assertThat(plan.awaitExit()).as(plan.output()).isZero();
    assertThat(plan.output())
        .contains("parameters in Dots1ForCausalLM", "2.42 billion parameters", "ep8");
  }

  /** Each kill has cost one process, and no rank has made an update twice. */
  private static void assertRecoveredInPlace(FrameworkRuns runs, MusterProcess run, int kills) {
    runs.assertSucceeded(run, kills);
    assertThat(runs.processesOf(0).size() + runs.processesOf(1).size()).isEqualTo(2 + kills);
    assertThat(runs.lines("steps.log"))
        .filteredOn(line -> !line.endsWith(" killed"))
        .map(line -> line.split(" ")[1] + " " + line.split(" ")[3])
        .doesNotHaveDuplicates();
    assertThat(run.output()).doesNotContain("spares cannot load ahead");
  }
}
