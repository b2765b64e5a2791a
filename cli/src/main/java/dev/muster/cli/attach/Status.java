package dev.muster.cli.attach;

import dev.muster.cli.process.ForkParents;
import dev.muster.master.console.RunView;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MasterMXBean;
import dev.muster.master.jmx.MasterRow;
import dev.muster.master.jmx.MasterSnapshot;
import java.util.List;

/**
 * All that {@code muster status} shows, read once; also the JSON of {@code --json}.
 *
 * @param job null before the master has published one
 * @param parents processes on this machine from which ranks are forked
 * @param masters empty if the run has only one
 */
public record Status(
    String run,
    String role,
    long incarnation,
    String master,
    long startedEpochMillis,
    String version,
    List<MasterSnapshot.NodeRow> nodes,
    JobStatus job,
    List<ForkParents.Row> parents,
    List<MasterRow> masters) {

  static Status read(MasterMXBean master, JobMXBean job) {
    return new Status(
        master.getRun(),
        master.getRole(),
        master.getIncarnation(),
        master.getActiveMaster(),
        master.getStartedEpochMillis(),
        master.getVersion(),
        master.getNodes(),
        job == null ? null : JobStatus.of(job),
        List.of(),
        master.getMasters());
  }

  /** Returns the status of a master on another host. */
  public static Status of(RunView view) {
    return new Status(
        view.run(),
        view.role(),
        view.incarnation(),
        view.master(),
        view.startedEpochMillis(),
        view.version(),
        view.nodes(),
        view.job(),
        List.of(),
        view.masters());
  }

  /** With what its run folder names. */
  public Status with(List<ForkParents.Row> found) {
    return new Status(
        run, role, incarnation, master, startedEpochMillis, version, nodes, job, found, masters);
  }
}
