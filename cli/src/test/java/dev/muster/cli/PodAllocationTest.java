package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class PodAllocationTest {
  private static final Map<String, String> POD =
      Map.of("KUBERNETES_SERVICE_HOST", "", "JOB_COMPLETION_INDEX", "12", "HOSTNAME", "my-job-12");

  private static Optional<NameFlags.Named> named(Map<String, String> environment, String line) {
    var run = MusterCommand.commandLine().parseArgs(line.split(" ")).subcommand().commandSpec();
    var flags = (NameFlags) run.mixins().get("name").userObject();
    return flags.named(environment, line.contains("--nnodes=2"));
  }

  @Test
  void givenIndexedJobWithSeveralNodes_thenItsPodsAreOneRunOfItsName() {
    var named = named(POD, "run --nnodes=2 --checkpoints=/c true").orElseThrow();
    assertThat(named.name()).isEqualTo("my-job");
    assertThat(named.allocation().orElseThrow().nodeName()).isEqualTo("my-job-12");
    assertThat(named.allocation().orElseThrow().nodeRank()).isEqualTo(12);
  }

  @Test
  void givenAutopilot_thenTheNodesOfPodsAndOfSrunAreStillOneRun() {
    var task = Map.of("SLURM_JOB_ID", "7", "SLURM_STEP_ID", "0", "SLURM_STEP_NUM_NODES", "2");
    assertThat(named(task, "run --auto true").map(NameFlags.Named::name)).contains("slurm-7-0");
    assertThat(named(POD, "run --auto --nnodes=2 --checkpoints=/c true")).isPresent();
  }

  @Test
  void givenSweepOrOwnRendezvous_thenTheLineMeansTheSameAsElsewhere() {
    assertThat(named(POD, "run --checkpoints=/c/12 true")).isEmpty();
    assertThat(named(POD, "run --nnodes=2 --checkpoints=/c --rdzv-endpoint=a true")).isEmpty();
    assertThat(named(Map.of("HOSTNAME", "a-12"), "run --nnodes=2 --checkpoints=/c true")).isEmpty();
  }
}
