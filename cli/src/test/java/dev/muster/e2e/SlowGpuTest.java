package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Hosts with two emulated GPUs each, which their agents time. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class SlowGpuTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess join(MusterProcess master, String node, String gpus, String slow) {
    muster.environment("CUDA_VISIBLE_DEVICES", gpus);
    muster.environment("GPU_EMULATOR_SLOW", slow);
    var run = master.folder();
    var port = master.await("its port", () -> RunFiles.read(run.master(), MasterFile.class)).port();
    var folder = new RunFolder(muster.directory().resolve(node).resolve(run.run().name()));
    var line =
        "agent --join 127.0.0.1:%d --secret %s --run-dir %s --slots 1 --node %s --host %s"
            .formatted(port, run.secret(), folder.root(), node, node);
    return muster.command(folder, line.split(" "));
  }

  private MusterProcess start() {
    var emulator = EmulatedGpus.environment();
    emulator.forEach(muster::environment);
    muster.environment("GPU_EMULATOR_DEVICES", "6");
    var python = emulator.getOrDefault("PYTHON_EXEC", System.getenv("PYTHON_EXEC"));
    var folder = new RunFolder(muster.directory().resolve(ProcessTable.unique("timed")));
    var line =
        "master --run-dir %s --workers 2 --spares 0 --checkpoints %s --elastic %s %s %s"
            .formatted(
                folder.root(),
                muster.directory().resolve("saved"),
                "-Dmuster.job.start-timeout=10m",
                python,
                Torch.script("timed_gpus.py"));
    return muster.command(folder, line.split(" "));
  }

  @Test
  void givenAnotherProcessOnTheGpu_whenItSeemsSlow_thenItsNodeIsNotBlamed() throws IOException {
    var master = start();
    join(master, "a", "2,3", "");
    muster.environment("GPU_EMULATOR_STRANGER", "1");
    final var crowded = join(master, "b", "0,1", "1:20");
    master.awaitStep(3);
    Files.createFile(muster.directory().resolve("end"));
    assertThat(master.awaitExit()).isZero();
    assertThat(crowded.output()).contains("discarded: another process has used one");
    assertThat(master.events()).noneMatch(event -> event.topic().equals("gpu.slow"));
  }

  @Test
  void givenSlowGpu_whenItsNodeJoins_thenItIsNamed_andASpareNodeTakesOver() throws IOException {
    var master = start();
    join(master, "a", "2,3", "");
    join(master, "b", "0,1", "1:20");

    master.awaitEvent("gpu.slow");
    assertThat(master.events())
        .filteredOn(event -> event.topic().equals("gpu.slow"))
        .anyMatch(event -> event.text().matches("node b has a slow GPU: a matmul on GPU 1 .*"));

    master.awaitStep(3);
    join(master, "c", "4,5", "");
    master.awaitProgress(
        "ranks on a and c",
        now ->
            now.ranks().size() == 2
                && now.ranks().stream().map(Progress.Rank::node).noneMatch("b"::equals));
    Files.createFile(muster.directory().resolve("end"));
    assertThat(master.awaitExit()).isZero();
    assertThat(master.awaitResult().recoveries()).isEmpty();
  }
}
