package dev.muster.benchmarks.clusters;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The commands of the guide, typed by an ordinary user on the login node of a real Slurm. */
@Timeout(900)
@Tag("clusters")
class SlurmScenarioTest {
  private static final Path GUIDE =
      Path.of(System.getProperty("muster.home", ".."), "docs/guides/slurm.md");
  private static final String SRUN = "srun --nodes 2 muster run train.py";

  @Test
  void givenBatchScript_whenFaultsStrike_thenTrainingLosesNothing() throws IOException {
    assertThat(GUIDE).content().contains(SlurmCluster.SUBMIT, SlurmCluster.GROW);
    Scenarios.assertPromisesKept(new SlurmCluster(), Fault.values());
  }

  @Test
  void givenSrunWithoutFlags_thenEachNodeRunsOneRankOfOneRun() throws IOException {
    assertThat(GUIDE).content().contains(SRUN);
    var workspace = Scenarios.workspace();
    Files.writeString(
        workspace.folder().resolve("train.py"),
        "import os\nprint('{RANK} of {WORLD_SIZE} on {SLURMD_NODENAME}'.format(**os.environ))\n");
    try (var slurm = new SlurmCluster()) {
      slurm.up(workspace);
      assertThat(slurm.type(SRUN)).contains("0 of 2 on node1", "1 of 2 on node2");
      assertThatThrownBy(() -> slurm.type("srun --nodes 1 --ntasks 2 muster run train.py"))
          .hasMessageContaining("srun --ntasks=1 --ntasks-per-node=1 muster run");
    }
  }
}
