package dev.muster.master.job.saving;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster.StorageChecked;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Which nodes share their checkpoint storage. If the nodes of a group do not, one node of each
 * storage keeps whole checkpoints. A node that has not been checked is assumed to share the storage
 * of the others.
 */
public final class StorageMap {
  private final Map<NodeId, StorageChecked> byNode = new TreeMap<>();
  private final Map<NodeId, TreeSet<Point>> stored = new TreeMap<>(); // empty while it is shared
  private boolean shared = true;
  private List<NodeId> keepers = List.of();

  /** Replaces all that was known by the answers to one check. */
  void update(Collection<StorageChecked> answers) {
    byNode.clear();
    answers.forEach(answer -> byNode.put(answer.node(), answer));
    shared = allShare(byNode.keySet());
    stored.clear();
    for (var answer : shared ? List.<StorageChecked>of() : answers) {
      answer
          .stored()
          .forEach(at -> storedAt(answer.node()).add(new Point(at.step(), at.generation())));
    }
  }

  /** Adds a node that sees the storage which all others share. */
  void confirm(StorageChecked answer) {
    byNode.put(answer.node(), answer);
  }

  private TreeSet<Point> storedAt(NodeId node) {
    return stored.computeIfAbsent(node, _ -> new TreeSet<>());
  }

  /** Whether all nodes can write to the same storage. */
  boolean isShared() {
    return shared;
  }

  boolean allShare(Collection<NodeId> nodes) {
    return nodes.stream().noneMatch(this::cannotWrite) && identities(nodes) <= 1;
  }

  /** Whether the job's snapshots are files that Muster does not write to storage. */
  boolean leavesOutFiles(JobView job) {
    return job.files().used()
        && !(job.files().durable() && (shared || allShare(job.group().nodes())));
  }

  /** How many different storages these nodes can write to. */
  long identities(Collection<NodeId> nodes) {
    return writable(nodes).stream().map(StorageChecked::identity).distinct().count();
  }

  /** Whether the first node sees what the second has written. */
  boolean share(NodeId reader, NodeId writer) {
    return shared || reader.equals(writer) || allShare(List.of(reader, writer));
  }

  boolean cannotWrite(NodeId node) {
    return byNode.containsKey(node) && !byNode.get(node).problem().isEmpty();
  }

  private List<StorageChecked> writable(Collection<NodeId> nodes) {
    return nodes.stream()
        .filter(n -> byNode.containsKey(n) && !cannotWrite(n))
        .map(byNode::get)
        .toList();
  }

  /** Returns, for each storage, the first of these nodes that can write to it. */
  List<NodeId> oneOfEach(Collection<NodeId> nodes) {
    var seen = new TreeSet<String>();
    var first = new ArrayList<NodeId>();
    for (var answer : writable(nodes)) {
      if (seen.add(answer.identity())) {
        first.add(answer.node());
      }
    }
    return first.isEmpty() ? nodes.stream().filter(n -> !cannotWrite(n)).limit(1).toList() : first;
  }

  /** Decides who writes the checkpoints of a new group. */
  public void chooseKeepers(Group group) {
    keepers = shared || allShare(group.nodes()) ? List.of() : List.copyOf(oneOfEach(group.nodes()));
  }

  /** The nodes of the newest group that keep whole checkpoints; empty if each writes a share. */
  public List<NodeId> keepers() {
    return keepers;
  }

  /** A checkpoint is complete on the storages of the group that made it. */
  void committed(Group group, Point point, CheckpointLedger ledger) {
    if (!shared && point.generation().equals(group.generation())) {
      group.nodes().stream().filter(n -> !cannotWrite(n)).forEach(n -> storedAt(n).add(point));
      stored.values().forEach(points -> points.retainAll(ledger.stored()));
    }
  }

  /** The lowest rank whose storage has the checkpoint; 0 if none is known to. */
  public int reader(Group group, Point point) {
    return shared
        ? 0
        : group.members().stream()
            .filter(member -> storedAt(member.worker().node()).contains(point))
            .mapToInt(Member::rank)
            .findFirst()
            .orElse(0);
  }

  /** Says why these nodes do not all write to one storage. */
  String describe(Collection<NodeId> nodes) {
    var findings = new ArrayList<String>();
    if (identities(nodes) > 1) {
      findings.add(
          oneOfEach(nodes).stream()
              .limit(4)
              .map(node -> "%s on node %s".formatted(byNode.get(node).place(), node))
              .collect(
                  Collectors.joining(" is not ", "the nodes share no checkpoint folder (", ")")));
    }
    nodes.stream()
        .filter(this::cannotWrite)
        .limit(4)
        .map(byNode::get)
        .map(it ->
            "node %s cannot write checkpoints to %s (%s)"
                .formatted(it.node(), it.place(), it.problem()))
        .forEach(findings::add);
    return String.join("; ", findings);
  }
}
