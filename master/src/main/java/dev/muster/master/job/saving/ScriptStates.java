package dev.muster.master.job.saving;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Tracks whether the newest state that each node's script saved by itself has reached storage. */
public final class ScriptStates {
  private final Map<NodeId, String> problems = new TreeMap<>();
  private long failedStep;

  /** Takes the report of one save. */
  public void committed(ToMaster.CheckpointCommitted report, Effects<JobEvent> fx) {
    if (report.problem().isEmpty()) {
      problems.remove(report.node());
      return;
    }
    var problem =
        "step %d is not on storage: node %s: %s"
            .formatted(report.step(), report.node(), report.problem());
    if (report.step() == failedStep && problems.containsKey(report.node())) {
      return; // the first report names the cause
    }
    failedStep = report.step();
    if (problems.put(report.node(), problem) == null) { // logged once, until a save succeeds
      fx.note(
          "checkpoint.failed",
          problem + "; earlier steps are kept, and saving is retried with later steps");
    }
  }

  /** Returns why the newest state is not on storage; empty if it is, or if no rank saved any. */
  public String problem() {
    return problems.values().stream().collect(Collectors.joining("; "));
  }
}
