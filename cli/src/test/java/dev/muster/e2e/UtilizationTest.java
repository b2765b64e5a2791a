package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import dev.muster.protocol.run.Utilization;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Trainer on an emulated GPU that calls itself an H100. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class UtilizationTest {
  private static final double PEAK_FLOPS = 989e12;
  private static final String SCRIPT =
      """
      import pathlib, sys, torch, transformers
      sizes = dict(vocab_size=50, hidden_size=16, intermediate_size=16, num_hidden_layers=1)
      heads = dict(num_attention_heads=2, num_key_value_heads=2)
      config = transformers.AutoConfig.for_model(sys.argv[1], **sizes, **heads)
      model = transformers.AutoModelForCausalLM.from_config(config, experts_implementation="eager")
      pathlib.Path("parameters").write_text(str(model.num_parameters(exclude_embeddings=True)))
      data = [{"input_ids": row, "labels": row} for row in torch.randint(50, (64, 8))]
      args = transformers.TrainingArguments("out", max_steps=10**6, bf16=True, disable_tqdm=True)
      transformers.Trainer(model, args, train_dataset=data).train()
      """;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenDenseModel_whenItTrains_thenTheRunReportsItsShareOfThePeak() throws IOException {
    var reported = train("llama");

    long parameters = Long.parseLong(Files.readString(muster.directory().resolve("parameters")));
    double flops = 6 * parameters * reported.tokensPerSecond();
    assertThat(reported.modelFlopsPerSecond()).isCloseTo(flops, withinPercentage(1));
    assertThat(reported.modelFlopsUtilization()).isCloseTo(flops / PEAK_FLOPS, withinPercentage(1));
  }

  @Test
  void givenExperts_whenTheyTrain_thenTheRunReportsOnlyTokens() throws IOException {
    var reported = train("mixtral");

    assertThat(reported.tokensPerSecond()).isPositive();
    assertThat(reported.modelFlopsUtilization()).isNaN();
  }

  private Utilization train(String family) throws IOException {
    EmulatedGpus.environment().forEach(muster::environment);
    muster.environment("PYTHON_EXEC", Libraries.python("frameworks"));
    muster.environment("GPU_EMULATOR_NAME", "NVIDIA H100 80GB HBM3");
    Files.writeString(muster.directory().resolve("train.py"), SCRIPT);
    var run = muster.run("--nproc-per-node", "1", "train.py", family);
    return run.awaitProgress("a rate", now -> now.utilization() != null).utilization();
  }
}
