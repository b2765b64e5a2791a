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
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Has the nodes of a script's run time their GPUs when they join, and again after one of their
 * ranks has died. No group waits for that: an agent checks while its ranks import or it has none. A
 * node is called slow only after a second check, since the first may have met a starting rank.
 */
final class GpuChecks {
  private static final long GATHER_NS = 1_000_000_000L;
  private static final long PROVEN_NS = 600_000_000_000L; // a death does not check it again

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final FaultyNodes faults;
  private final Set<NodeId> due = new TreeSet<>();
  private final Map<NodeId, ToMaster.GpusChecked> checks = new TreeMap<>();
  private final Map<NodeId, Long> checkedNs = new HashMap<>();
  private final Set<NodeId> suspected = new HashSet<>(); // until their second check
  private final Set<NodeId> confirmable = new HashSet<>(); // that second check has come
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
      suspected.remove(node);
      confirmable.remove(node);
      named.remove(node);
      due.add(node);
      arm(fx);
    }
  }

  void died(NodeId node, Effects<JobEvent> fx) {
    if (checks.containsKey(node) && fx.nowNs() - checkedNs.get(node) >= PROVEN_NS) {
      checkedNs.put(node, fx.nowNs());
      orders.send(node, new ToAgent.TimeGpus(true), fx);
    }
  }

  void checked(ToMaster.GpusChecked check, Effects<JobEvent> fx) {
    if (!check.gpus().isEmpty()) {
      checks.put(check.node(), check);
      checkedNs.put(check.node(), fx.nowNs());
      if (suspected.remove(check.node())) {
        confirmable.add(check.node());
      }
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
    due.forEach(node -> orders.send(node, new ToAgent.TimeGpus(false), fx));
    due.clear();
    var comparison = new GpuComparison(checks.values());
    checks.forEach((node, check) -> {
      var verdict = comparison.verdictOn(check);
      boolean isSecond = confirmable.remove(node);
      if (verdict.isEmpty() || named.contains(node) || !fleet.node(node).usable()) {
        return;
      }
      if (isSecond) {
        name(fleet.node(node), verdict.get(), fx);
      } else if (suspected.add(node)) {
        orders.send(node, new ToAgent.TimeGpus(true), fx);
      }
    });
    if (!hasReported && checks.size() >= fleet.usableNodes() && suspected.isEmpty()) {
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
