package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.plan.ModelArgument;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.RandomAccessFile;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How {@code muster plan} reads {@code --model}. */
@Tag("slow")
@Tag("gate")
class PlanModelTest {
  @TempDir Path temp;
  private final StringWriter out = new StringWriter();
  private final StringWriter err = new StringWriter();

  @ParameterizedTest
  @CsvSource({
    "Llama-3.1-8B, 8.03",
    "meta-llama/Meta-Llama-3-8B-Instruct, 8.03",
    "Qwen/Qwen3-30B-A3B-Instruct-2507, 30.5",
    "mistralai/Mixtral-8x7B-Instruct-v0.1, 46.7",
    "google/gemma-3-27b-it, 27.4",
    "DeepSeek-V3, 671"
  })
  void givenNameAsOnTheHub_whenPlanned_thenItIsThatModel(String name, String billions) {
    assertThat(plan(name)).as("%s", err).isZero();
    assertThat(out.toString()).contains(", " + billions + " billion parameters");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      value = {
        "{'model_type': 'llama4_text', 'num_local_experts': 128, 'interleave_moe_layer_step': 2}"
            + " | 401 | defaults of llama4_text apply: hidden_size=5120",
        "{'model_type': 'mamba2', 'time_step_limit': [0.0, Infinity], 'x': NaN} | 7.29 | defaults",
        "{'model_type': 'llava', 'text_config': {'model_type': 'mistral'}, 'vision_config': {}}"
            + " | 7.35 | the weights of a vision or audio tower are counted",
        "{'model_type': 'gemma2', 'quantization_config': {'quant_method': 'gptq', 'bits': 4}}"
            + " | 2.61 | quantization_config is not applied",
        "{'model_type': 'gptj', 'intermediate_size': 640} | 6.05 | intermediate_size is not"
            + " counted",
        "{'model_type': 'gemma3', 'text_config': {}} | 2.72 | defaults of siglip_vision_model",
        "{'model_type': 'llama', 'num_local_experts': 8}"
            + " | 6.74 | num_local_experts is not counted, because llama does not use it",
        "{'hidden_size': 4096, 'intermediate_size': 11008, 'num_hidden_layers': 32,"
            + " 'num_attention_heads': 32, 'vocab_size': 32000, 'rms_norm_eps': 1e-5}"
            + " | 6.74 | there is no model_type, so it is counted as a Llama"
      })
  void givenFolderOfModel_whenPlanned_thenItIsCountedAndAssumptionsAreNamed(
      String json, String billions, String note) throws IOException {
    write(json);
    assertThat(plan(temp.toString())).as("%s", err).isZero();
    assertThat(out.toString()).contains(", " + billions + " billion parameters");
    assertThat(err.toString()).contains(note);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      value = {
        "{'model_type': 'mine', 'hidden_size': 64} | model_type mine, which Muster does not know",
        "{'model_type': 'lama'} | did you mean llama?",
        "{'model_type': 'llama', 'num_experts': 8, 'auto_map': {}} | Muster does not run it",
        "{'model_type': 'llama', 'num_key_value_head': 8} | did you mean num_key_value_heads?",
        "{'model_type': 'llama', 'num_hidden_layers': 0} | num_hidden_layers of the model must be",
        "{'model_type': 'llama', 'hidden_size': NaN} | hidden_size of the model must be a whole",
        "{'model_type': 'llama', 'head_dim': 16000000, 'num_attention_heads': 16000000}"
            + " | sizes that no model can have",
        "{'peft_type': 'LORA', 'base_model_name_or_path': 'a/b'} | of its base model, a/b",
        "{'model_type': 'llama', | is not valid JSON: line 1",
        "[] | holds no JSON object"
      })
  void givenFileThatCannotBeCounted_whenPlanned_thenOneLineHasTheCause(String json, String cause)
      throws IOException {
    assertRefused(write(json), cause);
  }

  @ParameterizedTest
  @CsvSource({
    "config.json, 200000000, is too large (over 16 MiB)",
    "model.safetensors, 5000000000, is a file of weights",
    "blob, 1000, is not UTF-8 text"
  })
  void givenAnotherKindOfFile_whenPlanned_thenItIsRefused(String name, long bytes, String cause)
      throws IOException {
    try (var sparse = new RandomAccessFile(temp.resolve(name).toFile(), "rw")) {
      sparse.setLength(bytes);
    }
    assertRefused(temp.resolve(name), cause);
  }

  @Test
  void givenFolderWithoutConfig_whenPlanned_thenItIsRefused() {
    assertRefused(temp, "the folder has no config.json");
  }

  @Test
  void givenInterpreterThatHangs_whenItsTimeIsUp_thenMusterCountsByItself() throws IOException {
    var python = Files.writeString(temp.resolve("python"), "#!/bin/sh\nexec sleep 600\n");
    assertThat(python.toFile().setExecutable(true)).isTrue();
    var environment = Map.of("PYTHON_EXEC", python.toString());
    var notes = new ArrayList<String>();

    var model =
        new ModelArgument(environment, System.getProperty("muster.home"), Duration.ZERO)
            .read(write("{'model_type': 'llama'}").toString(), notes::add);

    assertThat(model.parameters()).isEqualTo(6_738_415_616L);
    assertThat(notes.getFirst()).endsWith("it gave no answer within 0 s");
  }

  private void assertRefused(Path model, String cause) {
    assertThat(plan(model.toString())).isEqualTo(ExitCodes.USAGE);
    assertThat(err.toString()).startsWith("muster: ").contains(cause).hasLineCount(1);
  }

  private Path write(String json) throws IOException {
    return Files.writeString(temp.resolve("config.json"), json.replace('\'', '"'));
  }

  private int plan(String model) {
    var line = MusterCommand.commandLine();
    line.setOut(new PrintWriter(out, true));
    line.setErr(new PrintWriter(err, true));
    return line.execute(
        "plan", "--model", model, "--gpus", "512xH100", "--seq", "1024", "--mesh", "dp");
  }
}
