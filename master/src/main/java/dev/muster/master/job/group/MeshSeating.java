package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.master.rank.RankPlan;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.topology.Placement;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;

/**
 * Assigns ranks to workers by the job's mesh. A tensor-parallel group that spans nodes slows every
 * step of all ranks, so keeping such a group on one node is worth one process start or one transfer
 * of its shards, but never a committed step.
 */
public final class MeshSeating {
  private final JobView job;
  private final Fleet fleet;
  private final WorkersPerNode shares;
  private final HeldShards parts;
  private final transient JobMesh mesh;
  private int splitGroups; // split tensor-parallel groups in the newest group
  private boolean rejoinTried; // since the members last changed

  /** Creates the rank assignment for the groups of one job. */
  public MeshSeating(JobView job, Fleet fleet, WorkersPerNode shares, HeldShards parts) {
    this.job = job;
    this.fleet = fleet;
    this.shares = shares;
    this.parts = parts;
    this.mesh = new JobMesh(job, fleet);
  }

  /** Returns whether a group of this size gets its ranks by the mesh. */
  boolean applies(int ranks) {
    return mesh.placement(ranks).isPresent();
  }

  int tensorSize() {
    return mesh.tensorSize();
  }

  /**
   * Returns the worker of each rank.
   *
   * @param chosen the choice without a mesh, which is kept if it continues from a later step
   * @param offered all workers that may get a rank, including the chosen workers
   */
  List<WorkerId> seat(List<WorkerId> chosen, List<WorkerId> offered) {
    var placement = mesh.placement(chosen.size()).orElseThrow();
    var former = job.group();
    var placed = mesh.seat(placement, former, offered);
    long step = continuesFrom(placed);
    if (step >= fleet.newestStep()) {
      return placed;
    }
    var survivors = chosen.stream().filter(former::contains).toList();
    var newcomers = chosen.stream().filter(worker -> !former.contains(worker)).toList();
    var unmoved =
        RankPlan.replace(former, survivors, newcomers, chosen.size()).stream()
            .map(Member::worker)
            .toList();
    return continuesFrom(unmoved) > step ? unmoved : placed;
  }

  /** Returns the worker of each rank, with consecutive ranks on each node, as under torchrun. */
  List<WorkerId> seatByNode(List<WorkerId> chosen, List<WorkerId> offered) {
    Comparator<NodeId> order =
        shares.followsNodes() ? WorkersPerNode.BY_NODE_RANK : Comparator.naturalOrder();
    return mesh.seatConsecutively(chosen.size(), offered)
        .orElseGet(() ->
            chosen.stream().sorted().sorted(Comparator.comparing(WorkerId::node, order)).toList());
  }

  /** Returns the step that these workers hold together at these ranks; 0 if none. */
  private long continuesFrom(List<WorkerId> workers) {
    if (!job.sharded()) {
      return Math.max(0, workers.stream().mapToLong(this::step).max().orElse(0));
    }
    var next = new Group(job.highest().next(), members(workers));
    long inPlace =
        job.holdsWhole() && next.members().equals(job.group().members())
            ? workers.stream().mapToLong(this::step).min().orElse(0)
            : 0;
    var drops = dropsShard(workers);
    var shared = parts.newest(next, rank -> drops.test(rank) ? -1 : step(workers.get(rank)));
    return Math.max(inPlace, shared.orElse(0));
  }

  private long step(WorkerId worker) {
    return fleet.worker(worker).map(Worker::appliedStep).orElse(-1L);
  }

  /**
   * Tells for each rank whether its worker is a survivor that gets another shard. A Java trainer
   * then discards its old shard, whereas a script can still hand that shard to other ranks.
   */
  private IntPredicate dropsShard(List<WorkerId> workers) {
    var former = job.group();
    var before = mesh.placement(former.worldSize()).orElse(null);
    Placement next = mesh.placement(workers.size()).orElseThrow();
    if (!job.sharded()
        || job.spec().worker().ownGroups()
        || before == null
        || before.blockSize() != next.blockSize()) {
      return _ -> false;
    }
    return rank -> {
      int was = former.rankOf(workers.get(rank), rank);
      if (was < 0) {
        return false;
      }
      return former.worldSize() == workers.size()
          ? was != rank && !parts.alike(workers.get(rank), former.worker(rank))
          : before.shard(was, next) != next.shard(rank, before);
    };
  }

  /** Returns the members of the next group, and notes which of them will need a shard. */
  List<Member> take(List<WorkerId> workers) {
    IntStream.range(0, workers.size())
        .filter(dropsShard(workers))
        .forEach(rank -> fleet.holds(workers.get(rank), -1));
    return members(workers);
  }

  /**
   * Members that stay are the same objects, by which the fleet sees at once which ranks changed.
   */
  private List<Member> members(List<WorkerId> workers) {
    var former = job.group();
    var members = new ArrayList<Member>(workers.size());
    for (var worker : workers) {
      int rank = members.size();
      boolean stays = rank < former.worldSize() && former.worker(rank).equals(worker);
      members.add(stays ? former.members().get(rank) : new Member(worker, rank));
    }
    return members;
  }

  /** The job's newest group has followed {@code former}. */
  void formed(Group former, Effects<?> fx) {
    splitGroups = mesh.splitGroups(job.group());
    rejoinTried &= splitGroups > 0 && former.members().equals(job.group().members());
    mesh.report(former, job.group(), fx);
  }

  /** Returns how many ranks these workers could have in whole tensor-parallel groups. */
  int wholeRanks(List<WorkerId> offered) {
    int size = tensorSize();
    return byNode(offered).values().stream().mapToInt(workers -> workers / size * size).sum();
  }

  /**
   * Returns whether a process that is starting, or that will take the slot of a process being
   * killed, completes a tensor-parallel group which a group of so many ranks would otherwise split.
   */
  boolean worthWaiting(int ranks, List<WorkerId> offered) {
    int size = mesh.placement(ranks).orElseThrow().blockSize();
    var ready = byNode(offered);
    if (size == 1 || ready.values().stream().mapToInt(n -> n / size * size).sum() >= ranks) {
      return false;
    }
    var nodes = shares.followsNodes() ? shares.chosenNodes() : fleet.nodes();
    return nodes.stream()
        .filter(node -> node.takesPart() && !node.leaves())
        .anyMatch(node -> expected(node) / size > ready.getOrDefault(node.id, 0) / size);
  }

  private int expected(Node node) {
    int workers = job.spec().replace() ? fleet.on(node).size() : shares.alive(node);
    return Math.min(workers, shares.capacity(node));
  }

  private static Map<NodeId, Integer> byNode(List<WorkerId> workers) {
    var counts = new HashMap<NodeId, Integer>(); // only summed, so its order does not matter
    workers.forEach(worker -> counts.merge(worker.node(), 1, Integer::sum));
    return counts;
  }

  /** Returns whether the group that trains has split groups that it has not yet tried to rejoin. */
  boolean mayRejoin() {
    return splitGroups > 0 && !rejoinTried && fleet.count().spares() > 0;
  }

  /** Returns whether the group should end so that fewer groups are split; true only once. */
  boolean rejoins(List<WorkerId> members, List<WorkerId> offered) {
    var placement = mesh.placement(members.size()).orElseThrow();
    var placed = mesh.seat(placement, job.group(), offered);
    rejoinTried =
        placement.split(rank -> placed.get(rank).node()).size() < splitGroups
            && (!job.sharded() || holdsAllShards(placed));
    return rejoinTried;
  }

  /** While a group trains, all its members hold its newest step, whatever they last reported. */
  private boolean holdsAllShards(List<WorkerId> workers) {
    var drops = dropsShard(workers);
    var next = new Group(job.highest().next(), members(workers));
    return parts
        .newest(next, rank -> job.group().contains(workers.get(rank)) && !drops.test(rank) ? 1 : 0)
        .isPresent();
  }
}
