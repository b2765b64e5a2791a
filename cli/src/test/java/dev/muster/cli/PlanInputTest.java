package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.planner.ClusterSpec;
import dev.muster.planner.MeasuredCluster;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;

/** Asks {@code muster plan} about fine-tunes, and in the spellings that people use. */
class PlanInputTest {
  private static final CommandLine MUSTER = MusterCommand.commandLine();

  private record Answer(int code, String out, String err) {}

  @ParameterizedTest
  @CsvSource({
    "8XH100, 8 H100, 80.0",
    "H100:8, 8 H100, 80.0",
    "gpu:a100:4, 4 A100, 80.0",
    "8xA100-80GB, 8 A100, 80.0",
    "2 x NVIDIA A100-SXM4-40GB, 2 A100-40GB, 40.0",
    "a100_40g x 2, 2 A100-40GB, 40.0",
    "1xNVIDIA A100 80GB PCIe, 1 A100-PCIe, 80.0",
    "8xH100-PCIe, 8 H100-PCIe, 80.0",
    "1xH100 NVL, 1 H100-NVL, 94.0",
    "NVIDIA H100 80GB HBM3, 1 H100, 80.0",
    "2x8xH100s, 16 H100, 80.0",
    "Tesla T4, 1 T4, 15.0",
    "2x4090, 2 RTX4090, 24.0",
    "3090x2, 2 RTX3090, 24.0",
    "RTX 5090, 1 RTX5090, 32.0",
    "4 L4, 4 L4, 22.5",
    "1xL40S-48GB, 1 L40S, 45.0",
    "8*MI300X, 8 MI300X, 192.0",
    "MI300X:8, 8 MI300X, 192.0",
    "72xGB200, 72 GB200, 186.0",
  })
  void givenGpusAsTyped_whenPlanned_thenThatVariantIsTaken(String typed, String gpus, String gib) {
    var answer = plan("--model gpt2-small --finetune", "--gpus", typed);
    assertThat(answer.out()).as(answer.err()).contains(" on " + gpus + ": ", "of " + gib + " GiB");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "--gpus 8xH100-40GB|did you mean H100 or H100-NVL or H100-PCIe?",
        "--gpus 8xB200-PCIe|B200-PCIe is not a known GPU",
        "--gpus 1xP4|P4 is not a known GPU. Known are",
        "--gpus T4 --lora --precision bf16|the T4 has no bf16",
        "--gpus A100 --precision fp8|the A100 has no fp8",
        "--gpus L4 --lora-targets q_porj|cannot plan adapters for q_porj",
        "--gpus L4 --lora 0|expected one rank",
        "--gpus L4 --lora --seq 4q|such as 4096 or 4k",
        "--gpus 4xL4 --lora --batch 6|8 would do",
        "--gpus 4xL4 --lora --mesh tp=4|leave out --mesh",
        "--gpus 8xH100 --mesh tensor_paralel=4|did you mean",
        "--gpus 8xH100 --mesh dp --chunks 2|chunks need a pipeline",
        "--gpus 8xH100 --mesh dp --micro-batch 3|the micro-batch must divide",
      })
  void givenWhatCannotBePlanned_whenAsked_thenItIsRefusedWithTheCause(String flags, String cause) {
    var answer = plan("--model llama3-8b " + flags);
    assertThat(answer.code()).isEqualTo(ExitCodes.USAGE);
    assertThat(answer.err()).contains(cause);
    assertThat(answer.out()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"TP=8, tp8 pp1 dp2", "tp8, tp8 pp1 dp2", "tensor_parallel=4, tp4 pp1 dp4"})
  void givenSizesAndMeshAsTyped_whenPlanned_thenOnlyThatLayoutIsShown(String mesh, String layout) {
    var answer =
        plan(
            "--model llama3-8b --gpus 16xH100 --seq 4k --batch 4M --recompute full --fsdp"
                + " --micro-batch 2 --mesh "
                + mesh);
    assertThat(answer.out()).as(answer.err()).contains("1024 sequences of 4096 tokens");
    assertThat(answer.out().lines().filter(line -> line.contains(", micro-batch ")))
        .singleElement()
        .asString()
        .contains(layout, "micro-batch 2", "ZeRO 3", "all recomputed");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "llama3-70b --gpus 64xH100 --batch 128 --mesh tp=4,pp=4 --chunks 20|20 chunks",
        "bert-base --gpus 8xA100 --mesh dp --micro-batch 128|micro-batch 128",
        "gpt2 --gpus 8xMI300X --mesh pp=2 --schedule DualPipe|planned as zero-bubble",
        "gpt2 --gpus 8xMI300X --mesh dp|MI300X are estimates from its data sheet",
        "mixtral-8x7b --gpus 64xH100 --mesh dp,ep=8|mixtures of experts are rough",
        "llama3-8b --gpus 1xRTX4090|8xRTX4090. For a fine-tune with Transformers, add --lora",
      })
  void givenWhatTheSearchWouldNotChoose_whenAskedFor_thenTheAnswerIsAboutThat(
      String flags, String expected) {
    var answer = plan("--model " + flags);
    assertThat(answer.out() + answer.err()).contains(expected);
  }

  @Test
  void givenLoraOnOneGpu_whenItFits_thenTheAnswerSaysWhatItTakes() {
    var answer = plan("--model llama3-8b --gpus RTX4090 --lora");
    assertThat(answer.code()).isZero();
    assertThat(answer.err()).contains("sequences of 2048 tokens", "--seq");
    // PEFT reports 41,943,040 trainable parameters for this model and rank.
    assertThat(answer.out())
        .contains("Yes, it fits", "with gradient checkpointing", "41.9 million parameters");
    assertThat(plan("--model llama3-8b --gpus L4 --lora 8 --lora-targets q_proj,v_proj").out())
        .contains("3.41 million parameters");
  }

  @ParameterizedTest
  @CsvSource({
    "llama3-8b, 1xRTX4090, --lora --seq 8k, --fused-loss",
    "llama3-8b, 1xA100, --finetune, --precision bf16",
    "llama3-70b, 1xH100, --lora, --qlora",
    "llama2-7b, 1xT4, --finetune, --qlora",
  })
  void givenFineTuneThatDoesNotFit_whenAnyRemedyIsTaken_thenItFits(
      String model, String gpus, String flags, String expected) {
    var answer = plan("--model %s --gpus %s %s".formatted(model, gpus, flags));
    assertThat(answer.code()).isEqualTo(ExitCodes.FAILED);
    assertThat(answer.out()).contains("No, it does not fit");
    var remedies =
        answer
            .out()
            .lines()
            .filter(line -> line.startsWith("  --"))
            .map(line -> line.replaceFirst(" +[0-9.]+ GiB.*", "").strip())
            .toList();
    assertThat(remedies).anyMatch(remedy -> remedy.contains(expected));
    for (var remedy : remedies) {
      var hardware = remedy.contains("--gpus") ? "" : " --gpus " + gpus;
      var kept = remedy.contains("--seq") ? flags.replaceFirst(" --seq \\w+", "") : flags;
      var again = plan("--model %s%s %s %s".formatted(model, hardware, kept, remedy));
      assertThat(again.out()).as("%s: %s", remedy, again.err()).contains("Yes, it fits");
    }
  }

  @Test
  void givenQloraOrAnOptimizerIn8Bits_whenPlanned_thenThatPartShrinks() {
    // 6.48 billion weights of 4.127 bits, and 262 million of 16.
    assertThat(plan("--model llama2-7b --gpus L4 --qlora --precision bf16").out())
        .containsPattern("weights +3.60 ");
    assertThat(plan("--model llama2-7b --gpus H200 --finetune --optimizer paged_adamw_8bit").out())
        .containsPattern("optimizer +12.75 ");
  }

  @Test
  void givenClusterFileAsPeopleEditIt_whenPlanned_thenAsTheCleanOneOrRefused(@TempDir Path folder)
      throws IOException {
    var core = new ClusterSpec("X core", 2.5e9, 8L << 30, 1e10, 5e9, 6e8, 4, 32L << 30, 5e9, true);
    var clean = new MeasuredCluster(core, core.memoryRate(), 200e-6, 100e-6, 1).text();
    var file = Files.writeString(folder.resolve("cluster.conf"), clean);
    var flags = "--model gpt2-small --batch 4 --mesh dp --cluster";
    var expected = plan(flags, file.toString());
    assertThat(expected.code()).isZero();
    var edited =
        clean
            .replace("true", "TRUE")
            .replace("per-node", "Per_Node")
            .replaceFirst("memory += 8", "memory = 8 GiB")
            .replace('\n', '\r');
    Files.writeString(file, "\uFEFF" + edited);
    assertThat(plan(flags, file.toString())).isEqualTo(expected);
    Files.writeString(file, clean.replace("waiting  ", "waitng"));
    assertThat(plan(flags, file.toString()).err()).contains("did you mean waiting?");
    Files.writeString(file, clean.replaceFirst("memory += 8", "memory = 8000 MB"));
    assertThat(plan(flags, file.toString()).err()).contains("'memory'", "8000 MB");
    Files.write(file, new byte[17 << 20]);
    assertThat(plan(flags, file.toString()).err()).contains("is too large");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "gpt2 --gpus 8xMI300X --mesh dp|dense LLMs on MI300X +not measured +not measured",
        "llama3-8b --gpus 8xH100 --mesh dp --fsdp|dense LLMs with FSDP +[0-9]+ / [0-9]+ %",
        "mixtral-8x7b --gpus 64xH100 --mesh dp,ep=8 --precision fp8|experts in FP8 +[0-9]+ ",
        "mixtral-8x7b --gpus 64xA100 --mesh dp,ep=8|experts on A100 +not measured",
        "llama3-8b --gpus 1xA100|error: not measured with states in host memory",
        "llama3-8b --gpus 1xA100 --qlora|error: not measured for this kind of fine-tune",
      })
  void givenSomeKindOfPlan_whenPrinted_thenItsErrorOrThatNoneWasMeasured(String flags, String row) {
    assertThat(plan("--model " + flags).out()).containsPattern(row);
  }

  private static Answer plan(String flags, String... more) {
    var words = new ArrayList<>(List.of(flags.split(" ")));
    words.addAll(List.of(more));
    var out = new StringWriter();
    var err = new StringWriter();
    MUSTER.setOut(new PrintWriter(out, true));
    MUSTER.setErr(new PrintWriter(err, true));
    words.addFirst("plan");
    int code = MUSTER.execute(words.toArray(String[]::new));
    return new Answer(code, out.toString(), err.toString());
  }
}
