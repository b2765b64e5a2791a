package dev.muster.master.job;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.Drain;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.NodeRisk;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * Decides on warnings about nodes. A failing node is drained. A node that is only at risk is
 * drained if a spare node can take its place, so such a warning never stops or shrinks the run.
 *
 * <p>Agents repeat their warnings, so nothing here is journaled except the resulting notice.
 */
final class RiskyNodes {
  /** A cloud tends to warn many nodes at about the same time, spare nodes among them. */
  private static final long SETTLE_NS = 10_000_000_000L;

  /** A warning that is not repeated for so long has been withdrawn. */
  private static final long VALID_NS = 120_000_000_000L;

  /** Begins a reason that the run has found itself. */
  static final String OWN = "it ";

  private record Warning(String reason, long firstNs, long lastNs) {}

  private final JobView job;
  private final Fleet fleet;
  private final WorkersPerNode shares;
  private final Drain drain;
  private final Map<NodeId, Warning> warnings = new HashMap<>();
  private final Map<NodeId, Warning> heardOf = new HashMap<>();
  private final Set<String> problems = new HashSet<>();
  private long nextSearchNs = Long.MIN_VALUE;

  RiskyNodes(JobView job, Fleet fleet, WorkersPerNode shares, Drain drain) {
    this.job = job;
    this.fleet = fleet;
    this.shares = shares;
    this.drain = drain;
  }

  /** The nodes of a cluster usually all have the same problem. */
  void unwatched(ToMaster.NoticesFailed failed, Effects<JobEvent> fx) {
    if (problems.add(failed.text())) {
      fx.note("notices.failed", "node %s: %s".formatted(failed.node(), failed.text()));
    }
  }

  /** Takes the warnings that an agent has received from a scheduler or a cloud. */
  void warned(List<NodeRisk> risks, Effects<JobEvent> fx) {
    risks.forEach(risk -> heardOf.put(risk.node(), new Warning(risk.reason(), 0, fx.nowNs())));
    reported(risks.stream().filter(risk -> risk.failing() || !isFaulty(risk, fx)).toList(), fx);
  }

  /** One reason for a node is enough: two reasons would alternate, and be logged each time. */
  private boolean isFaulty(NodeRisk risk, Effects<JobEvent> fx) {
    var warning = warnings.get(risk.node());
    return warning != null
        && warning.reason.startsWith(OWN)
        && fx.nowNs() - warning.lastNs < SETTLE_NS;
  }

  /** Returns the warning of a scheduler or a cloud that is in force for this node. */
  Optional<String> warningOf(Node node, long nowNs) {
    return Optional.ofNullable(heardOf.get(node.id))
        .filter(
            warning -> warning.lastNs >= node.registeredNs() && nowNs - warning.lastNs < VALID_NS)
        .map(Warning::reason);
  }

  void reported(List<NodeRisk> all, Effects<JobEvent> fx) {
    if (job.ending()) {
      return;
    }
    var risks = all.stream().filter(risk -> stays(risk.node())).toList();
    remember(risks.stream().filter(risk -> !risk.failing()).toList(), fx);
    risks.stream().filter(NodeRisk::failing).forEach(risk -> giveNotice(risk, fx));
    var due = risks.stream().filter(risk -> isDue(risk, fx.nowNs())).findFirst();
    if (due.isPresent() && fx.nowNs() >= nextSearchNs && mayHandOver()) {
      nextSearchNs = fx.nowNs() + SETTLE_NS; // A search visits all nodes, and all may report.
      if (hasSuccessor(fleet.node(due.get().node()), fx.nowNs())) {
        giveNotice(due.get(), fx);
      }
    }
  }

  private boolean stays(NodeId id) {
    return fleet.knows(id) && fleet.node(id).usable() && !fleet.node(id).leaves();
  }

  private void remember(List<NodeRisk> risks, Effects<JobEvent> fx) {
    var news = new TreeMap<String, List<NodeId>>();
    for (var risk : risks) {
      var former = warnings.get(risk.node());
      boolean isRepeated = former != null && former.reason.equals(risk.reason());
      long firstNs = isRepeated ? former.firstNs : fx.nowNs();
      warnings.put(risk.node(), new Warning(risk.reason(), firstNs, fx.nowNs()));
      if (!isRepeated) {
        news.computeIfAbsent(risk.reason(), _ -> new ArrayList<>()).add(risk.node());
      }
    }
    news.forEach((reason, nodes) -> fx.note("node.warned", describe(reason, nodes)));
  }

  private String describe(String reason, List<NodeId> nodes) {
    return "node %s %s in the run (%s)%s; muster drain removes a node now"
        .formatted(
            nodes.getFirst(),
            nodes.size() == 1 ? "stays" : "and %d more stay".formatted(nodes.size() - 1),
            reason,
            losesNoStep() ? " unless a spare node can take over" : "");
  }

  private boolean isDue(NodeRisk risk, long nowNs) {
    return !risk.failing()
        && fleet.node(risk.node()).survivors() > 0
        && nowNs - warnings.get(risk.node()).firstNs >= SETTLE_NS;
  }

  /** A command without snapshots would lose its steps since its last checkpoint. */
  boolean losesNoStep() {
    return !job.hasStandIns() || job.files().durable();
  }

  /** Returns whether a node can leave now without a loss of steps. */
  boolean mayDrain() {
    return losesNoStep() && job.phase() == Phase.TRAINING && drain.isEmpty();
  }

  private boolean mayHandOver() {
    return mayDrain() && job.group().worldSize() >= job.spec().workers();
  }

  /** Any spare node may get the ranks, so all must qualify, or ranks could move back and forth. */
  private boolean hasSuccessor(Node leaver, long nowNs) {
    var spares =
        fleet.nodes().stream()
            .filter(node -> node.takesPart() && !node.leaves() && node.survivors() == 0)
            .toList();
    return !spares.isEmpty()
        && spares.stream()
            .allMatch(spare -> isSound(spare, nowNs) && room(spare) >= leaver.survivors());
  }

  private boolean isSound(Node node, long nowNs) {
    var warning = warnings.get(node.id);
    return nowNs - node.registeredNs() >= SETTLE_NS
        && (warning == null || nowNs - warning.lastNs > VALID_NS);
  }

  private int room(Node spare) {
    boolean startsOnDemand = !shares.followsNodes() && job.spec().replace();
    return Math.min(shares.capacity(spare), startsOnDemand ? spare.slots() : spare.prepared());
  }

  private void giveNotice(NodeRisk risk, Effects<JobEvent> fx) {
    var notice = new ToMaster.Leaving(risk.node(), risk.reason(), ToMaster.Leaving.UNHURRIED_NS);
    fx.timer("risk/" + risk.node(), 0, new JobEvent.FromAgent(risk.node(), notice));
    nextSearchNs = fx.nowNs() + SETTLE_NS; // This node has the first claim on a spare node.
  }
}
