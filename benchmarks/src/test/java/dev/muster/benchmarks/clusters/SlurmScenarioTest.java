package dev.muster.benchmarks.clusters;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;

/** The commands of the guide, typed by an ordinary user on the login node of a real Slurm. */
@Timeout(900)
@Tag("clusters")
@Isolated("a cluster that trains needs both cores")
class SlurmScenarioTest {
  private static final Path GUIDE =
      Path.of(System.getProperty("muster.home", ".."), "docs/guides/slurm.md");
  private static final String SRUN = "srun --nodes 2 muster run train.py";

  /** The image is empty but for this machine's programs, and has no configuration for Slurm. */
  private static final String SUBMIT_CONTAINERS =
      """
      mkdir -p image/{usr,etc,tmp,proc,sys,dev,var/tmp} && touch image/etc/{passwd,group,hosts}
      ln -s usr/{bin,lib,lib64,sbin} image && cp -a /etc/alternatives image/etc
      export PATH=$PATH:/var/tmp/muster-slurm-tools/bin APPTAINER_BIND=/usr,%s
      muster slurm --nodes 2 --spare-nodes 1 --sbatch mem=3G --apptainer image \\
        --spares 0 --no-node-trials --elastic train.py | sbatch
      """;

  private static final String CONTAINED =
      """
      import os, time, torch, muster
      assert not os.path.exists("/etc/slurm")
      def train(run):
          run.restore(model=torch.nn.Linear(1, 1))
          for step in run.steps():
              torch.distributed.barrier()
              open("trains-" + os.environ["SLURMD_NODENAME"], "w").close()
              time.sleep(0.2)
      muster.elastic(train)
      """;

  /** Waits for a shell condition, and fails if the job ends first. */
  private static void await(SlurmCluster slurm, String condition) throws IOException {
    slurm.type(
        "until %s; do [[ $(squeue -h) ]] || { tail -n 30 *.out; exit 1; }; sleep 1; done"
            .formatted(condition));
  }

  @Test
  void givenContainers_whenSlurmDrainsTwoNodes_thenOnlyTheOneWithSuccessorLeaves()
      throws IOException {
    var workspace = Scenarios.workspace();
    Files.writeString(workspace.folder().resolve("train.py"), CONTAINED);
    try (var slurm = new SlurmCluster()) {
      slurm.up(workspace);
      var shares = workspace.shares().stream().map(Path::toString).toList();
      slurm.type(SUBMIT_CONTAINERS.formatted(String.join(",", shares)));
      await(slurm, "(($(ls | grep -c ^trains-) == 2))");
      assertThat(slurm.type("scontrol show job")).contains("NumCPUs=6 ");

      slurm.setState(slurm.type("ls trains-* | cut -d- -f2 | paste -sd,").strip(), "drain");
      await(slurm, "(($(ls | grep -c ^trains-) == 3)) && [[ $(ls *.exits-0) ]]");
      slurm.type("rm trains-*");
      await(slurm, "(($(ls | grep -c ^trains-) == 2))");
      assertThat(slurm.type("cat *.exits-0/*")).isEqualTo("75\n");

      slurm.type("scancel 1; while [[ $(squeue -h) ]]; do sleep 1; done");
      assertThat(slurm.type("cat *.out"))
          .contains("and 1 more stay in the run (Slurm state DRAIN: test)", "exited with 143")
          .doesNotContain("cannot ask");
    }
  }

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
