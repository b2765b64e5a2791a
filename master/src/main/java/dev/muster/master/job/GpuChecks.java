package dev.muster.master.job;

import dev.muster.master.health.GpuComparison;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Has the nodes of a script's run time their GPUs when they join, and compares the times. No group
 * waits for the result here: each agent keeps its ranks off the GPUs until its check has ended.
 */
final class GpuChecks {
  private static final long GATHER_NS = 200_000_000L; // a rank's imports take longer

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final FaultyNodes faults;
  private final Set<NodeId> due = new TreeSet<>();
  private final Map<NodeId, ToMaster.GpusChecked> checks = new TreeMap<>();
  private final Set<NodeId> named = new HashSet<>();
  private boolean isArmed;
  private boolean hasReported;

  GpuChecks(JobView job, Fleet fleet, AgentCommands orders, FaultyNodes faults) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.faults = faults;
  }

  /** An agent that has checked its GPUs before repeats that result. */
  void registered(NodeId node, Effects<JobEvent> fx) {
    if (job.config().triesNodes() && job.spec().worker().script()) {
      checks.remove(node);
      named.remove(node);
      due.add(node);
      arm(fx);
    }
  }

  void checked(ToMaster.GpusChecked check, Effects<JobEvent> fx) {
    if (!check.gpus().isEmpty()) {
      checks.put(check.node(), check);
      arm(fx);
    }
  }

  /** Many nodes report at about the same time, and each comparison visits all of them. */
  private void arm(Effects<JobEvent> fx) {
    if (!isArmed) {
      isArmed = true;
      fx.timer("gpu-checks", GATHER_NS, new JobEvent.GpuChecksDue());
    }
  }

  void due(Effects<JobEvent> fx) {
    isArmed = false;
    if (job.ending() || fleet.nodes().stream().map(Node::machine).distinct().limit(2).count() < 2) {
      return;
    }
    due.removeIf(node -> !fleet.node(node).usable());
    due.forEach(node -> orders.send(node, new ToAgent.TimeGpus(), fx));
    due.clear();
    var comparison = new GpuComparison(checks.values());
    checks.forEach((node, check) -> {
      if (!named.contains(node) && fleet.node(node).usable()) {
        comparison.verdictOn(check).ifPresent(verdict -> name(fleet.node(node), verdict, fx));
      }
    });
    if (!hasReported && checks.size() >= fleet.usableNodes()) {
      hasReported = true;
      fx.note("gpus.checked", "the GPUs of %d nodes were timed".formatted(checks.size()));
    }
  }

  private void name(Node node, String verdict, Effects<JobEvent> fx) {
    named.add(node.id);
    var text = "node %s %s; check its clocks, its temperature and its links";
    fx.note(
        new Observation(
            "gpu.slow", text.formatted(node.id, verdict), Map.of("node", node.id.name())));
    faults.found(node, verdict, fx);
  }
}
