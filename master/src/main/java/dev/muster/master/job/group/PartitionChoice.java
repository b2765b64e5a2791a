package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.reach.FailingPairs;
import dev.muster.master.reach.FailingPairs.Failure;
import dev.muster.master.reach.MaxWeightClique;
import dev.muster.protocol.NodeId;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Chooses the machines that continue when some do not reach each other: the set that can run most
 * ranks, and of equal sets the one with most members of the last group. While a group trains, its
 * machines stay.
 */
final class PartitionChoice {
  /** Above the members that any machine has. */
  private static final long PER_RANK = 1L << 20;

  private final JobView job;
  private final Fleet fleet;
  private final FailingPairs pairs;
  private final TreeMap<NodeId, Node> apart = new TreeMap<>();

  /**
   * A node that is left out from now on, or is no longer.
   *
   * @param why null when it takes part again
   */
  record Change(Node node, boolean apart, Failure why) {}

  /** Nodes of one machine, which reach what any of them reaches. */
  private record Machine(int place, List<Node> nodes) {}

  PartitionChoice(JobView job, Fleet fleet, FailingPairs pairs) {
    this.job = job;
    this.fleet = fleet;
    this.pairs = pairs;
  }

  /** Returns the nodes that are left out. */
  Collection<Node> apart() {
    return apart.values();
  }

  /** Between groups, and while one trains; in between it stays as it was. */
  List<Change> decide() {
    boolean trains = job.phase() == Phase.TRAINING;
    if (pairs.isEmpty() && apart.isEmpty() || !trains && job.phase() != Phase.GATHERING) {
      return List.of();
    }
    var machines = machines();
    var chosen = chosen(List.copyOf(machines.values()), trains);
    var changes = new ArrayList<Change>();
    for (var node : fleet.nodes()) {
      var machine = machines.get(node.machine());
      boolean out = node.usable() && machine != null && !chosen.get(machine.place());
      if (node.usable() && out != node.apart()) {
        fleet.apart(node, out);
        if (out) {
          apart.put(node.id, node);
        } else {
          apart.remove(node.id);
        }
        changes.add(new Change(node, out, null));
      }
    }
    return changes.stream()
        .map(c -> c.apart() ? new Change(c.node(), true, reason(c.node()).orElseThrow()) : c)
        .toList();
  }

  /** Returns the machines with a node that cannot reach another, in order of their first nodes. */
  private LinkedHashMap<String, Machine> machines() {
    var machines = new LinkedHashMap<String, Machine>();
    for (var id : pairs.nodes()) {
      var node = fleet.node(id);
      if (node.usable() && pairs.apartFrom(id).stream().anyMatch(o -> fleet.node(o).usable())) {
        machines.computeIfAbsent(
            node.machine(), _ -> new Machine(machines.size(), new ArrayList<>()));
      }
    }
    for (var node : fleet.nodes()) {
      if (node.usable() && machines.containsKey(node.machine())) {
        machines.get(node.machine()).nodes().add(node);
      }
    }
    return machines;
  }

  private BitSet chosen(List<Machine> machines, boolean trains) {
    var weights = machines.stream().mapToLong(this::weight).toArray();
    var ways = ways(machines);
    var kept = new BitSet();
    if (trains) {
      machines.stream()
          .filter(m -> m.nodes().stream().anyMatch(node -> job.group().spans(node.id)))
          .forEach(m -> kept.set(m.place()));
    }
    var best = MaxWeightClique.of(weights, ways, kept);
    var holders = holders(machines);
    if (trains || holders.isEmpty() || holders.intersects(best)) {
      return best;
    }
    holders.stream()
        .boxed()
        .max((a, b) -> Long.compare(weights[a], weights[b]))
        .ifPresent(kept::set);
    return MaxWeightClique.of(weights, ways, kept);
  }

  private long weight(Machine machine) {
    int ranks = 0;
    int members = 0;
    for (var node : machine.nodes()) {
      var alive = fleet.on(node);
      ranks += job.spec().replace() ? Math.max(alive.size(), node.slots()) : alive.size();
      members += (int) alive.stream().filter(Worker::member).count();
    }
    return 1 + members + PER_RANK * Math.min(ranks, job.spec().workers());
  }

  private BitSet[] ways(List<Machine> machines) {
    var places = new TreeMap<NodeId, Integer>();
    machines.forEach(m -> m.nodes().forEach(node -> places.put(node.id, m.place())));
    var ways = new BitSet[machines.size()];
    for (var machine : machines) {
      ways[machine.place()] = new BitSet();
      for (var node : machine.nodes()) {
        for (var other : pairs.apartFrom(node.id)) {
          Integer place = places.get(other);
          if (place != null && place != machine.place()) {
            ways[machine.place()].set(place);
          }
        }
      }
    }
    return ways;
  }

  /**
   * Machines with a worker that holds the newest step; none when others, whom all reach, hold it as
   * well.
   */
  private BitSet holders(List<Machine> machines) {
    var able =
        fleet.workers(w ->
            !w.condemned() && !w.finished() && (w.member() || w.ready()) && w.appliedStep() > 0);
    long newest = able.stream().mapToLong(Worker::appliedStep).max().orElse(0);
    var places = new TreeMap<NodeId, Integer>();
    machines.forEach(m -> m.nodes().forEach(node -> places.put(node.id, m.place())));
    var holders = new BitSet();
    for (var worker : able) {
      if (worker.appliedStep() == newest && fleet.node(worker.id.node()).usable()) {
        Integer place = places.get(worker.id.node());
        if (place == null) {
          return new BitSet();
        }
        holders.set(place);
      }
    }
    return holders;
  }

  /** Between this node and one that takes part, if there is such a pair; else any of its pairs. */
  Optional<Failure> reason(Node node) {
    var machine =
        fleet.nodes().stream()
            .filter(other -> other.machine().equals(node.machine()))
            .map(other -> other.id)
            .toList();
    return first(machine, other -> fleet.node(other).takesPart())
        .or(() -> first(machine, other -> fleet.node(other).usable()))
        .or(() -> first(machine, _ -> true));
  }

  private Optional<Failure> first(List<NodeId> nodes, Predicate<NodeId> others) {
    return nodes.stream()
        .flatMap(node ->
            pairs.apartFrom(node).stream()
                .filter(others)
                .limit(1)
                .flatMap(other -> pairs.between(other, node).stream()))
        .findFirst();
  }

  /** The first failure between two of these. */
  Optional<Failure> within(Predicate<NodeId> nodes) {
    return pairs.nodes().stream()
        .filter(nodes)
        .flatMap(node ->
            pairs.apartFrom(node).stream()
                .filter(nodes)
                .flatMap(other -> pairs.between(node, other).stream()))
        .findFirst();
  }
}
