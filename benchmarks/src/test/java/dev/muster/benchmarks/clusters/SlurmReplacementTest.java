package dev.muster.benchmarks.clusters;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Tag;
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
