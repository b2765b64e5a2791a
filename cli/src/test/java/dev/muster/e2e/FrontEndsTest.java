package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Real runs from the lines of front ends and of DeepSpeed, as their users type them. */
@Timeout(Await.TEST_SECONDS)
@Tag("engines")
class FrontEndsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @BeforeEach
  void useFrameworks() {
    muster.environment("PYTHON_EXEC", Libraries.frameworks());
    muster.environment("HF_HOME", muster.directory().resolve("hf").toString());
    muster.environment("HF_HUB_OFFLINE", "1");
    muster.environment("HF_HUB_DISABLE_TELEMETRY", "1");
  }

  private void write(String name, String text) throws IOException {
    Files.writeString(muster.directory().resolve(name), text);
  }

  private String succeeds(String line) {
    var run = muster.run(line.split(" "));
    assertThat(run.awaitExit()).as(run.output()).isZero();
    return run.output();
  }

  @Test
  void givenTrlSft_whenRankOneIsKilled_thenTrainingEnds() throws IOException {
    write(
        "prepare.py",
        """
        import os
        from tokenizers import Tokenizer, models, pre_tokenizers
        from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast
        words = Tokenizer(models.WordLevel({w: n for n, w in enumerate("?.abc")}, unk_token="?"))
        words.pre_tokenizer = pre_tokenizers.Whitespace()
        PreTrainedTokenizerFast(tokenizer_object=words, eos_token=".").save_pretrained("model")
        sizes = dict(hidden_size=8, intermediate_size=8, num_hidden_layers=1, num_attention_heads=2)
        LlamaForCausalLM(LlamaConfig(vocab_size=5, **sizes)).save_pretrained("model")
        os.mkdir("data")
        with open("data/train.jsonl", "w") as file:
            file.write('{"text": "a b c a "}\\n' * 64)
        """);
    succeeds("--no-preload python -m torch.distributed.run prepare.py");

    var output =
        succeeds(
            "--elastic --fail rank=1@step=5 trl sft --nproc_per_node 2 --model_name_or_path model"
                + " --dataset_name data --output_dir out --max_steps 10 --use_cpu --bf16 false"
                + " --report_to none");

    assertThat(output).contains("SIGKILL");
    assertThat(muster.directory().resolve("out/model.safetensors")).exists();
  }

  @Test
  void givenFabricRun_whenItStarts_thenMustersRanksHaveItsSettings() throws IOException {
    write(
        "train.py",
        """
        import sys, torch
        from lightning_fabric import Fabric
        fabric = Fabric()
        with fabric.init_module():
            total = fabric.all_reduce(torch.ones(()), reduce_op="sum")
        print(total.item(), total.dtype, *sys.argv[1:])
        """);
    assertThat(
            succeeds(
                "--no-preload fabric run --accelerator cpu --devices 2 --precision 64-true"
                    + " train.py --lr 1"))
        .contains("[rank 1] 2.0 torch.float64 --lr 1");
  }

  /** The script names its buffer as DeepSpeed's shm.cpp does, which takes minutes to compile. */
  @ParameterizedTest
  @ValueSource(strings = {"", "--elastic --spares 0 "})
  void givenDeepSpeedsLine_whenRanksRestart_thenEachHasItsLocalRankAndLeavesNoBuffer(String flags)
      throws IOException {
    write(
        "train.py",
        """
        import os, sys
        assert sys.argv[1:] == ["--local_rank=" + os.environ["LOCAL_RANK"]]
        prefix = "/dev/shm/deepspeed_allreduce_buffer_{}_{MASTER_ADDR}_{MASTER_PORT}_"
        prefix, rank = prefix.format(os.getuid(), **os.environ), os.environ["RANK"]
        for kind, name in ("own", prefix + rank), ("others", prefix + "7"):
            with open(name, "w"), open(kind, "a") as file:
                print(name, file=file)
        if (rank, os.environ["TORCHELASTIC_RESTART_COUNT"]) == ("1", "0"):
            os.kill(os.getpid(), 9)
        """);
    succeeds(flags + "--no-preload deepspeed --num_gpus 2 train.py");

    assertThat(Files.readAllLines(muster.directory().resolve("others")).stream().distinct())
        .allMatch(name -> Path.of(name).toFile().delete(), "is left alone");
    assertThat(Files.readAllLines(muster.directory().resolve("own")))
        .hasSizeGreaterThan(2)
        .noneMatch(name -> Files.exists(Path.of(name)));
  }
}
