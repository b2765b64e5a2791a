package dev.muster.master.job;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.Stragglers;
import dev.muster.master.job.state.WorkerDevices;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * The nodes that a run should replace: slow nodes, nodes with a failed GPU or health check, and
 * nodes that their scheduler or cloud has warned of. {@link RiskyNodes} moves their ranks once a
 * successor is ready. Nothing here is journaled, because the evidence repeats itself.
 */
final class FaultyNodes {
  private static final long EVERY_NS = 2_000_000_000L;

  /** Includes the agent's incarnation, because under Kubernetes a name moves to another host. */
  private record Fault(long incarnation, String reason) {}

  private final JobView job;
  private final Fleet fleet;
  private final RiskyNodes risks;
  private final TrainingGroup groupLife;
  private final Stragglers stragglers;
  private final WorkerDevices devices;
  private final Map<NodeId, Fault> faults = new TreeMap<>();
  private final Set<Integer> movedRanks = new HashSet<>();
  private final Set<NodeId> kept = new HashSet<>(); // stay because the quota is full
  private boolean areReplaced;
  private boolean isArmed;

  FaultyNodes(
      JobView job,
      Fleet fleet,
      RiskyNodes risks,
      TrainingGroup groupLife,
      Stragglers stragglers,
      WorkerDevices devices) {
    this.job = job;
    this.fleet = fleet;
    this.risks = risks;
    this.groupLife = groupLife;
    this.stragglers = stragglers;
    this.devices = devices;
  }

  /** The run may ask for other nodes, so this class looks for every kind of defect. */
  void replaceThem() {
    areReplaced = true;
  }

  /** Records a defect. The reason is a clause that follows the node's name. */
  void found(Node node, String reason, Effects<JobEvent> fx) {
    if (recorded(node).isEmpty()) {
      faults.put(node.id, new Fault(node.incarnation(), reason));
    }
    arm(fx);
  }

  private Optional<String> recorded(Node node) {
    return Optional.ofNullable(faults.get(node.id))
        .filter(fault -> fault.incarnation == node.incarnation())
        .map(Fault::reason);
  }

  /** Returns the reason to replace the node. A group keeps a node whose drain would lose steps. */
  Optional<String> of(Node node) {
    boolean stays = node.usable() && job.group().spans(node.id) && !risks.losesNoStep();
    return stays ? Optional.empty() : recorded(node);
  }

  /** Drains one of these nodes without a successor, if the run can train on the other nodes. */
  void makeRoom(List<String> inTheWay, Effects<JobEvent> fx) {
    if (!risks.mayDrain()) {
      return;
    }
    for (var name : inTheWay) {
      var node = fleet.node(new NodeId(name));
      var fault = recorded(node).filter(_ -> node.usable() && !node.leaves());
      if (fault.isPresent() && groupLife.continuesWithout(node)) {
        var reason = RiskyNodes.OWN + fault.get() + ", and the quota has no room for its successor";
        risks.reported(List.of(new ToMaster.NodeRisk(node.id, reason, true)), fx);
        return;
      }
      if (fault.isPresent() && kept.add(node.id)) {
        fx.note(
            "scheduler.kept",
            ("node %s stays, because the run cannot train without it, and the quota has no room for"
                    + " its successor; raise the quota, or run muster drain %s to wait for one")
                .formatted(node.id, node.id));
      }
    }
  }

  /** The nodes may have changed. */
  void changed(Effects<JobEvent> fx) {
    if (areReplaced) {
      arm(fx);
    }
  }

  private void arm(Effects<JobEvent> fx) {
    if (!isArmed) {
      isArmed = true;
      fx.timer("faulty", EVERY_NS, new JobEvent.FaultsDue());
    }
  }

  void due(Effects<JobEvent> fx) {
    if (areReplaced) {
      search(fx);
    }
    var atRisk = new ArrayList<ToMaster.NodeRisk>();
    for (var id : faults.keySet()) {
      var node = fleet.node(id);
      if (node.usable() && !node.leaves() && recorded(node).isPresent()) {
        boolean goesNow = areReplaced && job.phase() == Phase.TRAINING && !job.group().spans(id);
        atRisk.add(new ToMaster.NodeRisk(id, RiskyNodes.OWN + recorded(node).get(), goesNow));
      }
    }
    isArmed = false;
    if (!atRisk.isEmpty() && !job.ending()) {
      risks.reported(atRisk, fx);
      arm(fx);
    }
  }

  private void search(Effects<JobEvent> fx) {
    for (var node : fleet.nodes()) {
      if (!node.usable()) {
        continue;
      }
      if (!node.failedGpus().isEmpty()) {
        found(node, "has a failed GPU: " + node.failedGpus(), fx);
      }
      groupLife.verdictOn(node).ifPresent(verdict -> found(node, verdict, fx));
      risks
          .warningOf(node, fx.nowNs())
          .ifPresent(warning -> found(node, "is at risk: " + warning, fx));
    }
    // A rank that is slow on its next node too has more work than the other ranks.
    stragglers
        .lasting(job.group())
        .filter(member -> movedRanks.add(member.rank()))
        .ifPresent(member -> {
          var device = devices.of(member.worker()).name();
          var reason = "is slow: the other ranks wait for rank %d on %s";
          found(fleet.node(member.worker().node()), reason.formatted(member.rank(), device), fx);
        });
  }
}
