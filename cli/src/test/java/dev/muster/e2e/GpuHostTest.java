package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Result;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The agent's and the JVM's side of GPUs, on the emulator. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class GpuHostTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @BeforeEach
  void needsTheEmulator() {
    EmulatedGpus.environment().forEach(muster::environment);
    muster.environment("GPU_EMULATOR_FAULTS", muster.directory().resolve("faults").toString());
  }

  @Test
  void givenFreeGpu_whenAnotherHasFatalXid_thenItsRankMovesAndTheRunNamesIt() {
    muster.environment("GPU_EMULATOR_XIDS", "nvml"); // as in a container
    muster.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
    var script = Torch.script("gpu_fault.py").toString();
    var run = muster.run("--elastic", "--nproc-per-node", "2", script, "xid 95");
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isZero();
    assertThat(run.output()).contains("rank 0 of 2 ends on GPU 0", "rank 1 of 2 ends on GPU 2");
    assertThat(run.events("gpu.failed")).hasSize(1);
    assertThat(result.reason()).endsWith(": GPU 1 (Xid 95)");
    assertThat(run.output()).doesNotContain("Xid detection is off");
  }

  @Test
  void givenNoRestartLeft_whenAnXidFollowsCudaError_thenTheRunContinuesOnAnotherGpu()
      throws IOException {
    muster.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
    var script = Torch.script("gpu_fault.py").toString();
    var run = muster.run("--elastic", "--max-restarts=0", "--nproc-per-node=2", script, "error");
    Await.that(Await.LONG, () -> !run.alive() || run.output().contains("whether a GPU has failed"));
    Files.writeString(muster.directory().resolve("faults"), "1 error\n1 xid 74\n");
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(run.output()).contains("CUDA error", "rank 1 of 2 ends on GPU 2");
    assertThat(run.events("failure.charged"))
        .extracting(event -> event.fields().get("kind"))
        .containsExactly("INFRASTRUCTURE");
  }

  /** The first kill precedes the capture. */
  @Test
  void givenCudaGraph_whenRankIsKilled_thenAllRanksRestartFromTheLastStep() {
    muster.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
    var script = Torch.script("gpu_graphs.py").toString();
    var run =
        muster.run(
            "--elastic",
            "--nproc-per-node=2",
            "--fail=rank=1@step=5",
            "--fail=rank=1@step=18",
            script);
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("rank 0 enters generation 2: NVLS=0 cached=False")
        .containsOnlyOnce("continue from the last step, because the script captures CUDA graphs")
        .doesNotContain("PyTorch hangs");
    assertThat(run.events("worker.retired")).as(run.output()).hasSize(1);
    assertThat(result.recoveries())
        .hasSize(2)
        .allMatch(recovery -> recovery.stepsRedone() >= 0 && recovery.stepsRedone() <= 1);
  }

  @Test
  void givenMemoryReleasedLate_whenSpareTakesOver_thenItWaitsForIt() throws IOException {
    var output = releaseLate("elastic", "--elastic", "-Dmuster.checkpoint.memory-every=2");
    // CachingHostAllocator.h would round this state up to twice its size. A buffer has 1 MiB more.
    assertThat(output).containsPattern("rank 0 pins (1\\.2|2\\.5) states, 0\\.0 through PyTorch");
  }

  @Test
  void givenMemoryReleasedLate_whenAllRanksRestart_thenTheyWaitForIt() throws IOException {
    muster.environment("GPU_EMULATOR_XIDS", "none");
    assertThat(releaseLate("plain", "--max-restarts", "1"))
        .containsOnlyOnce("Xid detection is off");
  }

  /**
   * Memory outlives its process, as gpu_memory_reclaim_timeout of nvidia-resiliency-ext expects:
   * here until Muster prints that it waits.
   */
  private String releaseLate(String mode, String... flags) throws IOException {
    var ledger = Files.createDirectory(muster.directory().resolve("ledger"));
    muster.environment("GPU_EMULATOR_LEDGER", ledger.toString());
    muster.environment("GPU_EMULATOR_MIB", "256");
    var words = new ArrayList<>(List.of(flags));
    words.addAll(List.of("--nproc-per-node", "2", Torch.script("gpu_memory.py").toString(), mode));
    var run = muster.run(words.toArray(String[]::new));
    var waits = "waiting for the memory of GPU 1";
    Await.that(
        Await.LONG, () -> run.output().contains(waits) || run.output().contains("out of memory"));
    assertThat(run.output()).contains(waits);
    try (var entries = Files.list(ledger)) {
      for (var entry : entries.toList()) {
        if (ProcessHandle.of(Long.parseLong(entry.toString().replaceAll(".*\\.", ""))).isEmpty()) {
          Files.delete(entry);
        }
      }
    }
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isZero();
    assertThat(run.events("generation.formed")).hasSize(2);
    assertThat(run.output()).containsOnlyOnce(waits).doesNotContain("out of memory");
    return run.output();
  }

  @Test
  void givenJavaTrainerOnNccl_whenRanksAreKilled_thenItsParametersAreThoseOfAnUndisturbedRun() {
    var undisturbed = train();
    var killed = train("--fail", "rank=1@step=20", "--fail", "rank=0@step=40");
    assertThat(killed.recoveries()).hasSize(2);
    assertThat(killed.parametersDigest()).isNotEmpty().isEqualTo(undisturbed.parametersDigest());
  }

  @Test
  void givenBuiltInGptAndGpus_whenRanksAreKilled_thenNcclGivesTheParametersOfAnUndisturbedRun()
      throws IOException {
    assertReducesOnNcclAndSurvivesKills(
        List.of("-Dmuster.worker.settings.width=16", "-Dmuster.worker.settings.layers=1"));
  }

  @Test
  void givenTheExample_whenRanksAreKilled_thenNcclGivesTheParametersOfAnUndisturbedRun()
      throws IOException {
    var source = "../examples/src/main/java/dev/muster/examples/LinearRegression.java";
    var classes = muster.directory().resolve("classes").toString();
    var compiler = ToolProvider.getSystemJavaCompiler();
    assertThat(compiler.run(null, null, null, "-proc:none", "-d", classes, source)).isZero();
    var example = "dev.muster.examples.LinearRegression";
    assertReducesOnNcclAndSurvivesKills(
        List.of("-Dmuster.worker.gpus=auto", "--class", example, "--class-path", classes));
  }

  private void assertReducesOnNcclAndSurvivesKills(List<String> trainer) throws IOException {
    var logging = "-Dlogback.configurationFile=logback.xml -Dmuster.log.level=INFO";
    muster.environment("JAVA_TOOL_OPTIONS", logging);
    var undisturbed = train(trainer).awaitResult();
    var killed = train(trainer, "--fail", "rank=1@step=20", "--fail", "rank=0@step=40");
    assertThat(killed.awaitResult().recoveries()).hasSize(2);
    assertThat(killed.awaitResult().parametersDigest())
        .isNotEmpty()
        .isEqualTo(undisturbed.parametersDigest());
    var logs = new StringBuilder();
    try (var files = Files.walk(killed.folder().logs())) {
      for (var file : files.filter(Files::isRegularFile).toList()) {
        logs.append(Files.readString(file));
      }
    }
    for (var place : List.of("1 gpu=0", "1 gpu=1", "2 gpu=0", "2 gpu=1", "3 gpu=0", "3 gpu=1")) {
      assertThat(logs).contains("NCCL reduces the gradients: generation=" + place);
    }
  }

  private Result train(String... flags) {
    var classes = Path.of("target", "test-classes").toAbsolutePath().toString();
    var name = GpuTrainer.class.getName();
    var trainer = List.of("-Dmuster.worker.gpus=nccl", "--class", name, "--class-path", classes);
    return train(trainer, flags).awaitResult();
  }

  private MusterProcess train(List<String> trainer, String... flags) {
    var words = new ArrayList<>(List.of("--workers", "2", "--steps", "60"));
    words.addAll(trainer);
    words.addAll(List.of(flags));
    var run = muster.run(words.toArray(String[]::new));
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isZero();
    assertThat(run.events("worker.exited")).as(run.output()).hasSize(flags.length / 2);
    return run;
  }
}
