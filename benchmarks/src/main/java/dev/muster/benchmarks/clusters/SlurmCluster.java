package dev.muster.benchmarks.clusters;

import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.stream.Collectors;

/**
 * Slurm, used by an ordinary user from the login node. A running job cannot gain nodes, so the
 * third node is a second job that joins the same run.
 */
public final class SlurmCluster implements Cluster {
  /** The lines of docs/guides/slurm.md. */
  static final String SUBMIT =
      "muster slurm --name llama --nodes 2 --nnodes 2:3 --elastic train.py | sbatch";

  static final String GROW =
      "muster slurm --name llama --nodes 1 --nnodes 2:3 --elastic train.py | sbatch";

  private static final String FIRST = "node1"; // Slurm hands out idle nodes in their order.

  private final List<String> jobs = new ArrayList<>();
  private final int machines;
  private Workspace workspace;
  private Fixture slurm;
  private Launcher launcher;
  private String lost;

  /** Prepares a cluster of three nodes. */
  public SlurmCluster() {
    this(3);
  }

  SlurmCluster(int machines) {
    this.machines = machines;
  }

  @Override
  public void up(Workspace workspace) throws IOException {
    this.workspace = workspace;
    slurm = new Fixture("slurm", machines, workspace);
    slurm.up();
  }

  @Override
  public void submit(Launcher launcher) throws IOException {
    this.launcher = launcher;
    sbatch(launcher == Launcher.MUSTER ? SUBMIT : torchrun(2));
  }

  @Override
  public void grow() throws IOException {
    sbatch(launcher == Launcher.MUSTER ? GROW : torchrun(1));
  }

  private String torchrun(int nodes) {
    var command =
        workspace.torchrun(FIRST + ":29400").stream()
            .map(ShellLine::quoted)
            .collect(Collectors.joining(" "));
    return "sbatch --nodes=%d --exclusive --mem=0 --no-kill --open-mode=append %s --wrap %s"
        .formatted(
            nodes,
            nodes == 1 ? "--exclude=" + FIRST : "--nodelist=" + FIRST,
            ShellLine.quoted("srun --no-kill --kill-on-bad-exit=0 " + command));
  }

  private void sbatch(String line) throws IOException {
    var answer = type(line).strip();
    jobs.add(answer.substring(answer.lastIndexOf(' ') + 1));
  }

  @Override
  public String rendezvousHost() {
    return FIRST;
  }

  @Override
  public void powerOff(String host) throws IOException {
    slurm.call("power-off", host);
    lost = host;
  }

  /** Slurm itself requeues a job whose first node returns without its batch script. */
  @Override
  public void restartAll() throws IOException {
    type("scontrol requeue " + String.join(",", jobs));
    if (lost != null) {
      slurm.call("power-on", lost);
    }
  }

  /** With the state DRAIN, the node would stay, since the run has no spare node. */
  @Override
  public void drain(String host) throws IOException {
    setState(host, "fail");
  }

  /** Limits the number of nodes that the user may have at a time. */
  void limitNodes(int most) throws IOException {
    slurm.call("quota", "" + most);
  }

  void setState(String hosts, String state) throws IOException {
    slurm.call(
        "on", "control", "scontrol", "update", "node=" + hosts, "state=" + state, "reason=test");
  }

  /** A job whose only node was drained waits in the queue, and has no part in the outcome. */
  @Override
  public OptionalInt outcome() throws IOException {
    var rows =
        type("squeue --noheader --states=all --Format=state,exit_code")
            .lines()
            .map(row -> row.strip().split(" +"))
            .filter(row -> !row[0].equals("PENDING"))
            .toList();
    return rows.stream().anyMatch(row -> row[0].matches("RUNNING|COMPLETING|CONFIGURING"))
        ? OptionalInt.empty()
        : rows.stream().mapToInt(SlurmCluster::exitCode).max();
  }

  /** Slurm shows a wait status, which is 0 also for a job that did not end by itself. */
  private static int exitCode(String[] row) {
    return row[0].equals("COMPLETED") ? 0 : Math.max(1, Integer.parseInt(row[1]) >> 8);
  }

  /** Runs a shell line as the user on the login node, and returns its output. */
  String type(String line) throws IOException {
    var words = new ArrayList<>(List.of("as-user", "control", "env"));
    words.add("PATH=" + workspace.bin() + ":/usr/bin:/bin");
    workspace.environment().forEach((name, value) -> words.add(name + "=" + value));
    words.addAll(List.of("bash", "-o", "pipefail", "-c", line));
    return slurm.call(words.toArray(String[]::new));
  }

  @Override
  public void close() throws IOException {
    slurm.close();
  }
}
