package dev.muster.benchmarks.clusters;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;

/** The user's job is job 1. */
@Timeout(900)
@Tag("replacements")
@Isolated("a cluster that trains needs both cores")
class SlurmReplacementTest extends ReplacementScenario {
  private SlurmCluster slurm;

  @Override
  void up(int machines) throws IOException {
    slurm = new SlurmCluster(machines);
    slurm.up(workspace);
  }

  @Override
  void submit(int nodes, String flags, String program) throws IOException {
    var line = "muster slurm --name llama --nodes %d --time 30 --queued-spares 1 --spares 0 %s";
    slurm.type(
        line.formatted(nodes, flags) + " --no-node-trials --elastic " + program + " | sbatch");
    await("a spare in the queue", () -> slurm.type("squeue -h -o %r").contains("JobHeldUser"));
  }

  @Override
  String limitNodes(int most) throws IOException {
    slurm.limitNodes(most);
    return "AssocGrpNodeLimit";
  }

  /** Slurm starts task 1 as job 2, and task 2 as job 1, which is also the number of the array. */
  @Test
  void givenArrayOfUnnamedRuns_whenTaskLosesNode_thenItsRequestJoinsIt() throws IOException {
    up(3);
    slurm.type(
        "muster slurm --nodes 2 --nnodes 1:2 --time 30 --replace-nodes 1 --spares 0"
            + " --no-node-trials --sbatch array=1-2%1 --elastic replaced.py"
            + " | sed 's/^mkdir -p \"$exits\"/((SLURM_ARRAY_TASK_ID == 2)) || exit 0; &/'"
            + " | sbatch");
    replaceUnnamedNode("slurm-1");
  }

  @Test
  void givenUnnamedRun_whenItLosesNode_thenItsRequestJoinsIt() throws IOException {
    up(3);
    slurm.type(
        "muster slurm --nodes 2 --nnodes 1:2 --time 30 --replace-nodes 1 --spares 0"
            + " --no-node-trials --elastic replaced.py | sbatch");
    replaceUnnamedNode("slurm-1");
  }

  private void replaceUnnamedNode(String name) throws IOException {
    var lost = awaitTraining(2).getLast();
    powerOff(lost);
    awaitTraining(2, lost);
    assertThat(slurm.type("ls runs")).isEqualTo(name + "\n");
    slurm.type("muster stop " + name);
    await("nothing is left", () -> leftBehind(List.of(lost)).isBlank());
  }

  @Override
  void powerOff(String machine) throws IOException {
    slurm.powerOff(machine);
  }

  @Override
  String output() throws IOException {
    return slurm.type("cat *.out || :");
  }

  @Override
  int requests() throws IOException {
    var reasons = slurm.type("squeue -h --name=llama+1 -o %r").lines();
    return (int) reasons.filter(reason -> !reason.equals("JobHeldUser")).count();
  }

  @Override
  boolean holds(String machine) throws IOException {
    return !slurm.type("squeue -h --states=RUNNING --nodelist=" + machine).isBlank();
  }

  @Override
  String leader() throws IOException {
    return HostProcesses.leadersVariable("SLURMD_NODENAME").orElse("");
  }

  @Override
  void stop() throws IOException {
    slurm.type("muster stop llama");
  }

  /** A job on a dead node is completing until Slurm declares that node down. */
  @Override
  String leftBehind(List<String> dead) throws IOException {
    return slurm.type("squeue -h --states=PENDING,RUNNING");
  }

  @Override
  void down() throws IOException {
    slurm.close();
  }
}
