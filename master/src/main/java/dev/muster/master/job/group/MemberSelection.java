package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Seating;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Regroup;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.master.rendezvous.Rendezvous;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Decides whether there are enough workers for the next group, and which workers join it. */
final class MemberSelection {
  private final JobView job;
  private final Fleet fleet;
  private final WorkersPerNode shares;
  private final HeldShards parts;
  private final SlowNodes slow;
  private final ShrinkOrWait meanwhile;
  private final LayoutChoice layouts;
  private final MeshSeating seating;
  private long lastCallNs = Long.MIN_VALUE; // end of the first group's last call for nodes
  private int nodesWanted;

  MemberSelection(
      JobView job,
      Fleet fleet,
      WorkersPerNode shares,
      HeldShards parts,
      SlowNodes slow,
      ShrinkOrWait meanwhile,
      LayoutChoice layouts,
      MeshSeating seating) {
    this.job = job;
    this.fleet = fleet;
    this.shares = shares;
    this.parts = parts;
    this.slow = slow;
    this.meanwhile = meanwhile;
    this.layouts = layouts;
    this.seating = seating;
  }

  /**
   * With a mesh or with stand-ins, the workers of a group that forms are in the order of their
   * ranks.
   */
  Rendezvous.Decision decide(Effects<JobEvent> fx) {
    var decision = count(fx);
    if (job.hasStandIns() && decision instanceof Rendezvous.Decision.Form(var chosen, var reason)) {
      return new Rendezvous.Decision.Form(seating.seatByNode(chosen, offered(chosen)), reason);
    }
    if (!(decision instanceof Rendezvous.Decision.Form(var chosen, var reason))
        || !seating.applies(chosen.size())) {
      return decision;
    }
    long sinceNs = job.firstGroup() ? fx.nowNs() : job.gatheringSinceNs();
    long leftNs = sinceNs + job.spec().startTimeoutNs() - fx.nowNs();
    return leftNs > 0 && seating.worthWaiting(chosen.size(), offered(List.of()))
        ? new Rendezvous.Decision.Wait(
            leftNs, "waiting for a worker that keeps a tensor-parallel group inside its node")
        : new Rendezvous.Decision.Form(seating.seat(chosen, offered(chosen)), reason);
  }

  /** The mesh chooses among all survivors and spares, unless slow nodes were avoided already. */
  private List<WorkerId> offered(List<WorkerId> chosen) {
    if (!chosen.isEmpty() && !slow.isEmpty() && !job.sharded()) {
      return chosen;
    }
    var all = new LinkedHashSet<>(fleet.survivors());
    spares().forEach(spare -> all.add(spare.id));
    all.addAll(chosen);
    return List.copyOf(all);
  }

  /**
   * Returns how many of the present workers form a group. A group that must shrink anyway leaves
   * out less than half of the workers rather than split a tensor-parallel group.
   */
  int usable(int present) {
    if (seating.tensorSize() == 1 || present >= job.spec().workers() || layouts.any()) {
      return present;
    }
    int whole = job.config().sizes().atMost(seating.wholeRanks(offered(List.of())));
    return whole >= job.spec().minWorkers() && 2 * whole > present
        ? Math.min(whole, present)
        : present;
  }

  /** Returns whether the members and spares could be placed with fewer split tensor groups. */
  boolean rejoinsTensorGroups() {
    if (!seating.mayRejoin() || fleet.count().survivors() != job.group().worldSize()) {
      return false;
    }
    var members = fleet.survivors();
    return seating.rejoins(members, offered(members));
  }

  private Rendezvous.Decision count(Effects<JobEvent> fx) {
    long nowNs = fx.nowNs();
    var count = fleet.count();
    if (job.firstGroup() && nowNs < lastCallNs && count.nodesWithSpares() < nodesWanted) {
      return lastCall(lastCallNs - nowNs);
    }
    boolean first = job.firstGroup() || resumesOnNodes() || nodesCome();
    int starting = awaited(first);
    var fewer = meanwhile.decides() ? fewerThanWanted() : List.<Integer>of();
    if (!fewer.isEmpty()) {
      var option = meanwhile.best(fewer, starting, fx);
      if (option.waitNs() > 0) {
        return new Rendezvous.Decision.Wait(
            option.waitNs(), "training with fewer workers would not be faster than waiting");
      }
      if (layouts.other(option.ranks()).isPresent()) {
        return new Rendezvous.Decision.Form(
            chosen(option.ranks(), fx), "in the layout " + layouts.words(option.ranks()));
      }
    }
    int present = count.survivors() + candidates();
    boolean waits = starting > 0 && fewer.isEmpty() && (first || job.spec().replace());
    present = waits ? present : usable(present);
    int survivors = Math.min(count.survivors(), present);
    var view =
        new Regroup.View(
            survivors,
            present - survivors,
            shares.followsNodes() ? _ -> newestNodeNs() : this::sparesSinceNs,
            size -> chosen(size, fx),
            fewer.isEmpty() ? starting : 0,
            first,
            job.gatheringSinceNs());
    return switch (Regroup.decide(view, job.config().regroup(), job.files(), nowNs)) {
      case Rendezvous.Decision.Form form when job.firstGroup() && !shares.followsNodes() ->
          spread(form, nowNs);
      case Rendezvous.Decision other -> other;
    };
  }

  /**
   * Returns whether a node has registered since the group ended, so that more nodes may be on their
   * way. To add them later would restart all processes of stand-ins again.
   */
  private boolean nodesCome() {
    return job.hasStandIns() && newestArrivalNs() >= job.gatheringSinceNs();
  }

  /**
   * Returns for how long stand-ins keep training, so that one restart takes in all nodes that come
   * together.
   */
  long lastCallLeftNs(long nowNs) {
    boolean mayCome =
        job.hasStandIns()
            && spares().stream().anyMatch(spare -> !job.group().spans(spare.id.node()));
    return mayCome ? Math.max(0, newestArrivalNs() + job.spec().lastCallNs() - nowNs) : 0;
  }

  private long newestArrivalNs() {
    return fleet.nodes().stream()
        .filter(Node::takesPart)
        .mapToLong(Node::registeredNs)
        .max()
        .orElse(Long.MIN_VALUE);
  }

  /** The nodes of a resumed run arrive one by one, as at its start, and get the same last call. */
  private boolean resumesOnNodes() {
    return shares.followsNodes()
        && job.nodesReturn()
        && fleet.count().members() == 0
        && fleet.newestStep() <= 0;
  }

  /** The last call begins when a node registers, so it runs while that node's workers start. */
  private long newestNodeNs() {
    return shares.chosenNodes().stream().mapToLong(Node::registeredNs).max().orElseThrow();
  }

  /**
   * A group that can continue at its former size does not wait for a new node: it grows later. It
   * does wait for its own nodes, whose ranks may have ended because it grows.
   */
  private int awaited(boolean first) {
    boolean refilled =
        shares.followsNodes()
            && !first
            && !job.group().isEmpty()
            && fleet.count().survivors() + candidates() >= job.group().worldSize();
    return refilled ? shares.startingRanks(job.group()::spans) : starting();
  }

  private int starting() {
    return shares.followsNodes() ? shares.startingRanks() : fleet.count().starting();
  }

  /** Returns the sizes of the groups that could form now; empty if a full group or none could. */
  private List<Integer> fewerThanWanted() {
    int present = fleet.count().survivors() + candidates();
    var sizes = layouts.sizes(Math.min(present, job.spec().workers()));
    return sizes.contains(job.spec().workers()) ? List.of() : sizes;
  }

  /** Returns the workers outside the current group, of which at least one is a spare. */
  Growth.View growth() {
    int missing = job.spec().workers() - job.group().worldSize();
    return new Growth.View(missing, candidates(), starting(), sparesSinceNs(1));
  }

  /** How many spares may take a rank. */
  int candidates() {
    if (shares.followsNodes()) {
      return shares.readySpares();
    }
    return shares.mostRanks() == Integer.MAX_VALUE ? fleet.count().spares() : spares().size();
  }

  /** The spares that may take a rank; the workers of a spare node may not. */
  List<Worker> spares() {
    if (!shares.followsNodes()) {
      return withinLimits(fleet.spares());
    }
    var holdersFirst = Comparator.comparingLong(Worker::appliedStep).reversed();
    return withinLimits(
        shares.chosenNodes().stream()
            .sorted(Comparator.comparing(node -> node.id, WorkersPerNode.BY_NODE_RANK))
            .flatMap(node ->
                fleet.on(node).stream()
                    .filter(w -> w.eligible() && w.ready() && !w.member())
                    .sorted(holdersFirst))
            .toList());
  }

  /** Returns the spares that can get a rank without exceeding their node's limit of ranks. */
  private List<Worker> withinLimits(List<Worker> spares) {
    if (shares.mostRanks() == Integer.MAX_VALUE) {
      return spares;
    }
    Map<NodeId, Integer> ranks = new HashMap<>(); // looked up, never iterated
    return spares.stream()
        .filter(spare -> {
          var node = spare.id.node();
          ranks.computeIfAbsent(node, fleet::survivorsOn);
          return ranks.merge(node, 1, Integer::sum) <= shares.mostRanks(fleet.node(node));
        })
        .toList();
  }

  /** Since when so many spares are ready. */
  private long sparesSinceNs(int spares) {
    return spares().stream()
        .mapToLong(Worker::readyNs)
        .sorted()
        .skip(spares - 1)
        .findFirst()
        .orElseThrow();
  }

  /**
   * A first group on too few nodes would be lost with one node, so the last call waits for more
   * nodes.
   */
  private Rendezvous.Decision spread(Rendezvous.Decision.Form form, long nowNs) {
    int size = form.workers().size();
    nodesWanted = Math.min(job.config().agents(), size / seating.tensorSize());
    long nodes = form.workers().stream().map(WorkerId::node).distinct().count();
    lastCallNs = sparesSinceNs(size) + job.spec().lastCallNs();
    return nodes >= nodesWanted || lastCallNs <= nowNs ? form : lastCall(lastCallNs - nowNs);
  }

  private Rendezvous.Decision lastCall(long leftNs) {
    return new Rendezvous.Decision.Wait(
        leftNs,
        "last call for other nodes: nodes="
            + fleet.count().nodesWithSpares()
            + " wanted="
            + nodesWanted);
  }

  /** Chooses so many workers: survivors come first, and new workers are spread over the nodes. */
  private List<WorkerId> chosen(int size, Effects<?> fx) {
    var chosen = parts.allFirst(fleet.survivors(), size);
    if (chosen.size() < size) {
      var spares = spares().stream().map(w -> w.id).toList();
      boolean badly = fx.buggified(Buggify.SPARES_BADLY_PLACED, job.highest().number());
      int wanted = badly ? spares.size() : size - chosen.size();
      var best = shares.followsNodes() ? spares : Seating.first(wanted, fleet::survivorsOn, spares);
      chosen.addAll(badly ? best.reversed() : best);
    }
    return List.copyOf(withHolder(faster(chosen.subList(0, size))));
  }

  /** Replaces workers on slow nodes, unless the state is sharded and a shard would be lost. */
  private List<WorkerId> faster(List<WorkerId> chosen) {
    if (slow.isEmpty() || job.sharded()) {
      return chosen;
    }
    long newest = fleet.newestStep();
    var onAnyNode = shares.followsNodes() ? preferringChosen() : spares();
    var spares = Seating.balanced(fleet::survivorsOn, onAnyNode.stream().map(w -> w.id).toList());
    boolean onlySlowHold = chosen.stream().noneMatch(id -> !isSlow(id) && holds(id, newest));
    return SlowNodes.replaced(
        chosen, spares, this::isSlow, id -> newest > 0 && onlySlowHold && holds(id, newest));
  }

  /** The spares of all nodes within their limits, including those that {@link #spares} names. */
  private List<Worker> preferringChosen() {
    return withinLimits(
        Stream.concat(spares().stream(), fleet.spares().stream()).distinct().toList());
  }

  /** Returns the node of a member whose place a spare on a faster node could take. */
  Optional<Node> replaceable() {
    if (slow.isEmpty() || fleet.count().spares() == 0) {
      return Optional.empty();
    }
    var members = fleet.survivors();
    var better = faster(members);
    return members.stream()
        .filter(member -> !better.contains(member))
        .findFirst()
        .map(member -> fleet.node(member.node()));
  }

  private boolean isSlow(WorkerId worker) {
    return slow.has(fleet.node(worker.node()));
  }

  /** A worker that was left out of a group may be the only holder of the newest step. */
  private List<WorkerId> withHolder(List<WorkerId> chosen) {
    long newest = fleet.newestStep();
    if (newest > 0 && chosen.stream().noneMatch(id -> holds(id, newest))) {
      fleet.spares().stream()
          .filter(spare -> spare.appliedStep() >= newest)
          .findFirst()
          .ifPresent(spare -> chosen.set(chosen.size() - 1, spare.id));
    }
    return chosen;
  }

  private boolean holds(WorkerId id, long step) {
    return fleet.worker(id).filter(worker -> worker.appliedStep() >= step).isPresent();
  }
}
