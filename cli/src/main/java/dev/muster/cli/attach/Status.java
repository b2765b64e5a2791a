package dev.muster.cli.attach;

import dev.muster.cli.process.ForkParents;
import dev.muster.master.console.RunView;
import dev.muster.master.jmx.JobStatus;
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

  /** Returns the status that a master's view and the files of this host add up to. */
  public static Status of(RunView view, List<ForkParents.Row> parents) {
    return new Status(
        view.run(),
        view.role(),
        view.incarnation(),
        view.master(),
        view.startedEpochMillis(),
        view.version(),
        view.nodes(),
        view.job(),
        parents,
        view.masters());
  }
}
