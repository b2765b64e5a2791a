package dev.muster.master.job.fleet;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Workers that were given up with their nodes and may live on until the lease of these has ended,
 * each with the newest step that it may hold: one of them may come back with a later step than all
 * others hold.
 */
public final class LostHolders {
  /** A member that a group was lost with may hold any step, until another tells the last one. */
  public static final long ANY_STEP = Long.MAX_VALUE;

  private final Map<WorkerId, Long> steps = new TreeMap<>();
  private final Map<NodeId, Generation> asked = new HashMap<>(); // are back, and still train in it

  /**
   * @param step that it may hold; 0 and below are no loss
   */
  public void add(WorkerId worker, long step) {
    if (step > 0) {
      steps.merge(worker, step, Math::max);
    }
  }

  /** The node is there again, and tells itself what its workers hold. */
  public void back(NodeId node) {
    asked.remove(node);
    forget(node::equals);
  }

  /** It is, but its workers still train in this group, and may hold more by now. */
  public void backUnaware(NodeId node, Generation trains) {
    asked.put(node, trains);
  }

  /** Its workers train in no group up to this one; false when that was known. */
  public boolean answered(NodeId node, Generation generation) {
    var group = asked.get(node);
    if (group == null || generation.isBefore(group)) {
      return false;
    }
    back(node);
    return true;
  }

  /** False when it was not among them. */
  public boolean ended(WorkerId worker) {
    return steps.remove(worker) != null;
  }

  /** A member of the group that has ended told the last step: no other can hold a later one. */
  public void lastStep(long step) {
    steps.replaceAll((worker, held) -> held == ANY_STEP ? step : held);
  }

  /** Forgets those that hold no later step than this one. */
  public void forgetUpTo(long step) {
    steps.values().removeIf(held -> held <= step);
  }

  public void forget(Predicate<NodeId> nodes) {
    steps.keySet().removeIf(worker -> nodes.test(worker.node()));
  }

  /** Returns the newest step that a worker of these nodes may hold; 0: none. */
  public long newest(Predicate<NodeId> nodes) {
    return steps.entrySet().stream()
        .filter(lost -> nodes.test(lost.getKey().node()))
        .mapToLong(Map.Entry::getValue)
        .max()
        .orElse(0);
  }

  /** Forgets the workers of a node, and returns them. */
  public List<WorkerId> removeAll(NodeId node) {
    var workers = steps.keySet().stream().filter(worker -> worker.node().equals(node)).toList();
    workers.forEach(steps::remove);
    return workers;
  }

  /** The first node among {@code nodes} with a worker that may hold a later step than this. */
  public Optional<NodeId> beyond(long step, Predicate<NodeId> nodes) {
    return steps.entrySet().stream()
        .filter(lost -> lost.getValue() > step)
        .map(lost -> lost.getKey().node())
        .filter(nodes)
        .findFirst();
  }
}
