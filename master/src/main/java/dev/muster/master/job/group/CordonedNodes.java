package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Nodes that rest: they stay in the run with their workers and their memory, and have no ranks. A
 * rest costs no step and never makes the job wait: it ends as soon as the others need the node, and
 * with its agent, since who asked for it may be gone then, too.
 */
public final class CordonedNodes {
  private final JobView job;
  private final Fleet fleet;
  private final WorkersPerNode shares;
  private final LayoutChoice layouts;
  private final LayoutHandover handover;
  private final TreeSet<NodeId> asked = new TreeSet<>(); // until their group has ended
  private final TreeMap<NodeId, Long> resting = new TreeMap<>(); // incarnations of their agents

  /** Creates the tracker for the nodes of one job. */
  public CordonedNodes(
      JobView job,
      Fleet fleet,
      WorkersPerNode shares,
      LayoutChoice layouts,
      LayoutHandover handover) {
    this.job = job;
    this.fleet = fleet;
    this.shares = shares;
    this.layouts = layouts;
    this.handover = handover;
  }

  /** Returns why the node cannot rest; empty: it will, once it is in no group. */
  Optional<String> begin(NodeId id, String reason, Effects<JobEvent> fx) {
    if (fleet.nodes().stream().noneMatch(node -> node.id.equals(id) && node.usable())) {
      return Optional.of("the run has no such node now: node=" + id);
    }
    if (asked.contains(id) || resting.containsKey(id)) {
      return Optional.of("node %s is already cordoned".formatted(id));
    }
    if (!job.spec().replace()) {
      return Optional.of("with --no-replace node %s could never come back; drain it".formatted(id));
    }
    int others = shares.seatable(node -> !node.id.equals(id) && !asked.contains(node.id));
    if (!enough(others)) {
      return Optional.of(
          "too few workers are ready on other nodes: ready=%d min-workers=%d; add spares first"
              .formatted(others, job.spec().minWorkers()));
    }
    var staying = job.group().nodes().stream().filter(node -> !asked.contains(node)).toList();
    if (staying.equals(List.of(id))) {
      return Optional.of(
          "node %s has all ranks: no other node holds their newest step".formatted(id));
    }
    asked.add(id);
    fx.note("node.rests", "node %s is cordoned: %s".formatted(id, reason));
    return Optional.empty();
  }

  /** Returns why nothing changes; empty: its workers can take ranks again. */
  Optional<String> end(NodeId id, String reason, Effects<JobEvent> fx) {
    if (!asked.remove(id) && resting.remove(id) == null) {
      return Optional.of("node %s is not cordoned".formatted(id));
    }
    fleet.rests(fleet.node(id), false);
    fx.note("node.woken", "node %s is uncordoned: %s".formatted(id, reason));
    return Optional.empty();
  }

  /**
   * Before workers are counted for anything.
   *
   * @return false: no group may form yet, as members still save their parts
   */
  boolean look(Effects<JobEvent> fx) {
    boolean between = job.phase() == Phase.GATHERING;
    for (var id : List.copyOf(asked)) {
      boolean member = job.group().spans(id);
      if (member && !between) {
        continue;
      }
      boolean parts = member && job.sharded();
      if (parts && !handover.answered(fx)) {
        return false;
      }
      if (parts && !handover.safe()) {
        end(id, "its shards of the state could not be saved", fx);
      } else {
        asked.remove(id);
        resting.put(id, fleet.node(id).incarnation());
        fleet.rests(fleet.node(id), true);
      }
    }
    for (var id : List.copyOf(resting.keySet())) {
      if (fleet.node(id).incarnation() != resting.get(id)) {
        end(id, "its agent was restarted", fx);
      } else if (between) {
        need(id).ifPresent(why -> end(id, why, fx));
      }
    }
    return true;
  }

  private Optional<String> need(NodeId id) {
    if (!enough(shares.seatable(node -> true))) {
      return Optional.of("the other nodes have too few workers");
    }
    long newest = Math.max(0, fleet.newestStep());
    return fleet.on(fleet.node(id)).stream().anyMatch(worker -> worker.appliedStep() > newest)
        ? Optional.of("it holds a later step than the others")
        : Optional.empty();
  }

  private boolean enough(int workers) {
    return !layouts.sizes(Math.min(workers, job.spec().workers())).isEmpty();
  }
}
