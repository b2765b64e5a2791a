package dev.muster.master.job.saving;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** What scripts save by themselves: only whether the newest state of each node got to storage. */
public final class ScriptStates {
  private final Map<NodeId, String> problems = new TreeMap<>();
  private long failedStep;

  /** Takes the report of one save. */
  public void committed(ToMaster.CheckpointCommitted told, Effects<JobEvent> fx) {
    if (told.problem().isEmpty()) {
      problems.remove(told.node());
      return;
    }
    var problem =
        "step %d is not on storage: node %s: %s"
            .formatted(told.step(), told.node(), told.problem());
    if (told.step() == failedStep && problems.containsKey(told.node())) {
      return; // the first report names the cause
    }
    failedStep = told.step();
    if (problems.put(told.node(), problem) == null) { // said once until one gets there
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
