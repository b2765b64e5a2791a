package dev.muster.benchmarks.gpu;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** All of it that runs without a GPU; a machine that has one plays it there. */
@Timeout(900)
@Tag("gpus")
class GpuBenchTest {
  @Test
  void givenAnyMachine_whenMeasured_thenRanksShareItsDeviceAndSurviveKills() throws Exception {
    var python = Optional.ofNullable(System.getenv("PYTHON_EXEC")).orElse("/usr/bin/python3");
    boolean there =
        Programs.output(
                List.of(python, "-c", "from importlib.util import find_spec as f; f('torch').name"))
            .isPresent();
    Assumptions.assumeTrue(there, "no PyTorch for " + python);
    var folder = Files.createTempDirectory("muster-gpu-");
    var lines = new ArrayList<String>();
    var plan = new GpuBench.Plan(python, 2, 1, 8);
    boolean good = new GpuBench(plan, folder, lines::add).measure();
    var table = String.join("\n", lines);
    System.out.println(table);
    assertThat(good).as(table).isTrue();
    assertThat(table)
        .contains("each sample once: yes")
        .contains("1 of 1 went on with their process")
        .containsPattern("gloo: a group of 2 +made in .* cut while a rank is missing in")
        .containsPattern("snapshot of 8 MiB +a step waits +[0-9.]+ ms");
    Programs.output(List.of("rm", "-rf", folder.toString()));
  }
}
