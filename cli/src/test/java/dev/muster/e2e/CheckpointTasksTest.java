package dev.muster.e2e;

import static dev.muster.e2e.CheckpointTasks.weights;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Each kind of script is changed, branched, exported, resized and removed. */
@Timeout(Await.TEST_SECONDS)
@Tag("tasks")
class CheckpointTasksTest {
  private static final String CHANGE = " --lr 0.002 --steps 12";
  private static final Pattern SAMPLES = Pattern.compile("samples of step \\d+: \\[(.*)]");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /**
   * The columns: the kind, Muster's flags, the name of its average, and the exit code on other
   * ranks.
   */
  @ParameterizedTest
  @CsvSource({
    "ddp, '', average, 0",
    "fsdp2, '', average, 0",
    "elastic, --elastic --spares 0, average, 0",
    "trainer, --elastic --spares 0, Follows_average, 0",
    "trainer, '', average, 2",
    "zero3, '', , 0",
    "lightning, --elastic --spares 0, , 0",
    "lightning, '', , 2",
    "accelerate, --elastic --spares 0, , 2",
    "deepspeed, '', , 2"
  })
  void givenStoppedRun_thenEachTaskGivesWhatItGivesByHand(
      String kind, String flags, String average, int ofResized) throws Exception {
    var tasks =
        new CheckpointTasks(
            muster, kind.matches("zero3|deepspeed") ? "deepspeed" : "frameworks", flags);
    tasks.variable("DS_ACCELERATOR", "cpu");
    var script = kind.equals("accelerate") ? "tasks_on_accelerate.py" : "tasks.py";
    var program = Torch.script(script) + " " + kind;
    tasks.trainAndStop(program);

    tasks.export("--model-only", "model.safetensors");
    if (average != null) {
      tasks.export("--model " + average, "average.safetensors");
    }
    tasks.export("--framework", "exported");
    tasks.torchrun(program + " --save-at " + tasks.step());
    var byHand = tasks.torchrun(program + CHANGE + " --load own");
    assertThat(byHand).contains("the export of model is the same").doesNotContain("is different");
    assertThat(weights(tasks.torchrun(program + CHANGE + " --load exported")))
        .isEqualTo(weights(byHand));

    assertThat(weights(tasks.branch(0, 2, program + CHANGE))).isEqualTo(weights(byHand));
    boolean isWrapped = kind.matches("ddp|fsdp2");
    var resized = tasks.branch(ofResized, isWrapped ? 3 : 1, program + " --steps 12");
    if (isWrapped) {
      assertThat(resized).contains("global batch changes from 8 to 12");
      assertUsesEachRemainingSample(resized, byHand);
    }

    assertThat(tasks.resume(93, 2, program + " --edit wide")).contains("first.weight");
    var changed = tasks.resume(0, 2, program + CHANGE + " --edit helper");
    assertThat(weights(changed)).isEqualTo(weights(byHand));
    assertThat(changed).contains("--lr 0.002", "lr from", "helper.weight");
    tasks.assertListsAndRemoves("--lr 0.002");
  }

  /** As at any end of an epoch, up to two samples are repeated so that three ranks have as many. */
  private static void assertUsesEachRemainingSample(String resized, String byHand) {
    var remaining = samples(byHand);
    assertThat(samples(resized))
        .containsAll(remaining)
        .hasSize(Math.ceilDiv(remaining.size(), 3) * 3);
  }

  private static List<String> samples(String output) {
    return SAMPLES
        .matcher(output)
        .results()
        .flatMap(line -> Stream.of(line.group(1).split(", ")))
        .toList();
  }

  private CheckpointTasks onGpus(String libraries) {
    var tasks = new CheckpointTasks(muster, libraries, "");
    EmulatedGpus.environment().forEach(tasks::variable);
    tasks.variable("TORCHDYNAMO_DISABLE", "1"); // the emulator runs no Triton
    return tasks;
  }

  @Test
  void givenMegatron_thenEachTaskGivesWhatItGivesByHand() throws Exception {
    var tasks = onGpus("megatron-0.21");
    tasks.variable("CUDA_DEVICE_MAX_CONNECTIONS", "1");
    var arguments = Files.readString(Torch.script("megatron/tiny.args")).replace('\n', ' ');
    var program =
        Torch.script("megatron/pretrain_tiny.py")
            + " "
            + arguments
            + " --use-distributed-optimizer --train-iters 8";
    // Megatron's own checkpoint does not load with another --lr.
    var change = " --weight-decay 0.3 --train-iters 10";
    tasks.trainAndStop(program);

    var own = " --save own --load own --save-interval 100";
    tasks.torchrun(program + own + " --exit-interval " + tasks.step());
    tasks.export("--model-only", "model.safetensors");
    var byHand = tasks.torchrun(program + own + change + " --override-opt_param-scheduler");
    assertTasksOfLargeTrainer(tasks, program + change, byHand);
    assertThat(tasks.resume(93, 2, program + " --ffn-hidden-size 64")).contains("mlp.linear_fc");
    assertThat(weights(tasks.resume(0, 2, program + change))).isEqualTo(weights(byHand));
    tasks.assertListsAndRemoves("--weight-decay 0.3");
  }

  @Test
  void givenTorchtitan_thenEachTaskGivesWhatItGivesByHand() throws Exception {
    var tasks = onGpus("torchtitan");
    Map.of(
            "PYTHONPATH",
            "" + Torch.script("titan"),
            "STEPS",
            "8",
            "RATE",
            "8e-4",
            "HF_HUB_OFFLINE",
            "1")
        .forEach(tasks::variable);
    tasks.variable("HF_HOME", "" + muster.directory().resolve("hf-home"));
    var program = "-m torchtitan.train --module recipes --config for_tasks";
    tasks.trainAndStop(program);

    tasks.variable("OWN", "-1");
    tasks.torchrun(program);
    tasks.export("--model-only", "model.safetensors");
    tasks.export("--model ema", "average.safetensors");
    Map.of("OWN", "" + tasks.step(), "RATE", "2e-4").forEach(tasks::variable);
    var byHand = tasks.torchrun(program);
    tasks.variable("OWN", "");
    assertTasksOfLargeTrainer(tasks, program, byHand);
    assertThat(weights(tasks.resume(0, 2, program))).isEqualTo(weights(byHand));
    tasks.assertListsAndRemoves("to 0.0002");
  }

  private static void assertTasksOfLargeTrainer(
      CheckpointTasks tasks, String changed, String byHand) throws Exception {
    assertThat(byHand).contains("the export of model is the same");
    assertThat(tasks.checkpoints(2, "export", "--framework --to own")).contains("on its GPUs");
    assertThat(weights(tasks.branch(0, 2, changed))).isEqualTo(weights(byHand));
    assertThat(tasks.branch(0, 1, changed))
        .contains("resumed from the snapshot of step " + tasks.step());
  }
}
