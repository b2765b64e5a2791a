package dev.muster.master.job.state;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Worker;
import dev.muster.protocol.NodeId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * How many processes one node gets, and which nodes get ranks.
 *
 * <p>A job of {@code --workers N} spreads its workers and spares over whatever nodes it has. A job
 * of {@code --nnodes} {@linkplain #followsNodes follows its nodes}: each runs its own ranks and its
 * own spares, and nodes beyond the maximum keep their workers warm until a node is lost.
 */
public final class WorkersPerNode {
  /** Puts n2 before n10, as node ranks and the names of a scheduler's hosts are meant. */
  public static final Comparator<NodeId> BY_NODE_RANK =
      Comparator.<NodeId>comparingInt(id -> id.name().length()).thenComparing(id -> id);

  private final JobSize job;
  private final Fleet fleet;
  private final transient List<Node> byNodeRank = new ArrayList<>(); // follows the fleet

  /** Creates the policy for the nodes of this fleet. */
  public WorkersPerNode(JobSize job, Fleet fleet) {
    this.job = job;
    this.fleet = fleet;
  }

  /**
   * Returns how many of {@code processes} one node may get. For the first group, also that of a new
   * master, this is its share while expected nodes may still be on their way, which is until last
   * call after the first one; later any number.
   */
  public int ofNode(int processes, long nowNs) {
    if (!job.firstGroup() && !job.nodesReturn()) {
      return Integer.MAX_VALUE;
    }
    int expected = job.config().agents();
    boolean complete =
        fleet.usableNodes() >= expected || nowNs - fleet.earliestNs() >= job.spec().lastCallNs();
    return !complete ? Math.ceilDiv(processes, expected) : Integer.MAX_VALUE;
  }

  /** How many ranks one node may have, whatever became of the others. */
  public int mostRanks() {
    int most = job.config().ranksPerAgent();
    return most == 0 ? Integer.MAX_VALUE : most;
  }

  /** Returns how many ranks this node may have. */
  public int mostRanks(Node node) {
    return followsNodes() && node.ranks() > 0 ? node.ranks() : mostRanks();
  }

  /** Returns whether ranks and spares belong to nodes. */
  public boolean followsNodes() {
    return fleet.anyNamesRanks() && job.asked().ranksPerAgent() > 0;
  }

  /** Returns how many ranks this node has room for, which is fewer once a GPU has failed. */
  public int capacity(Node node) {
    return Math.min(mostRanks(node), node.slots());
  }

  /** Returns how many members and ready spares of these nodes could have a rank at once. */
  public int seatable(Predicate<Node> which) {
    return fleet.nodes().stream()
        .filter(which)
        .mapToInt(node -> Math.min(mostRanks(node), usable(node)))
        .sum();
  }

  /** Returns how many workers that are still starting will get a rank. */
  public int startingRanks() {
    return startingRanks(_ -> true);
  }

  /** Returns the same for some of the nodes. */
  public int startingRanks(Predicate<NodeId> counts) {
    return chosenNodes().stream()
        .filter(node -> counts.test(node.id))
        .mapToInt(n -> Math.min(capacity(n), alive(n)) - Math.min(capacity(n), usable(n)))
        .sum();
  }

  /** Returns how many ready spares will get a rank. */
  public int readySpares() {
    return chosenNodes().stream()
        .mapToInt(node -> Math.max(0, Math.min(mostRanks(node), usable(node)) - node.survivors()))
        .sum();
  }

  /** Returns how many of the node's workers are members, ready or starting. */
  public int alive(Node node) {
    return node.alive();
  }

  private int usable(Node node) {
    return node.prepared();
  }

  /** Returns the ready spares that exceed their node's ranks and spares. */
  public List<Worker> surplus() {
    return fleet.nodes().stream()
        .flatMap(node ->
            fleet.on(node).reversed().stream()
                .filter(w -> w.eligible() && w.ready() && !w.member())
                .limit(Math.max(0, (long) alive(node) - mostRanks(node) - job.spec().spares())))
        .toList();
  }

  /** Returns the fewest of the {@link #preferredNodes} that have room for all ranks. */
  public List<Node> chosenNodes() {
    var chosen = new ArrayList<Node>();
    long missing = job.spec().workers();
    for (var node : preferredNodes()) {
      if (missing > 0 || node.survivors() > 0) {
        chosen.add(node);
        missing -= capacity(node);
      }
    }
    return chosen;
  }

  /** Returns the nodes that take part; those that can continue the training soonest are first. */
  public List<Node> preferredNodes() {
    long newest = fleet.newestStep();
    var byDelay = new TreeMap<Integer, List<Node>>();
    for (var node : byNodeRank()) {
      if (node.takesPart() && (!node.leaves() || alive(node) > 0)) {
        byDelay.computeIfAbsent(delay(node, newest), _ -> new ArrayList<>()).add(node);
      }
    }
    var preferred = new ArrayList<Node>(byNodeRank.size());
    byDelay.values().forEach(preferred::addAll);
    return preferred;
  }

  /** Each property counts for more than all that follow it. */
  private int delay(Node node, long newest) {
    boolean trains = node.survivors() > 0;
    boolean holdsState = newest > 0 && node.holds(newest);
    boolean warm = usable(node) >= capacity(node);
    boolean trained = job.group().spans(node.id);
    return (trains ? 0 : 8) + (holdsState ? 0 : 4) + (warm ? 0 : 2) + (trained ? 0 : 1);
  }

  /** The fleet forgets no node, so they are sorted again only when there are more. */
  private List<Node> byNodeRank() {
    if (byNodeRank.size() != fleet.nodes().size()) {
      byNodeRank.clear();
      byNodeRank.addAll(fleet.nodes());
      byNodeRank.sort(Comparator.comparing(node -> node.id, BY_NODE_RANK));
    }
    return byNodeRank;
  }

  /** Returns whether as many nodes take part as the job needs at least. */
  public boolean enoughNodes() {
    return fleet.nodes().stream().filter(Node::takesPart).count() >= fewestNodes();
  }

  private int fewestNodes() {
    return Math.ceilDiv(job.asked().job().minWorkers(), job.asked().ranksPerAgent());
  }

  /**
   * Sets the job's world size and minimum to what its nodes add up to. The job was described by one
   * node, so a node that is not there yet counts as large as that one.
   */
  public void addUpNodes() {
    var asked = job.asked();
    int usual = asked.ranksPerAgent();
    job.sizeOfNodes(null);
    if (!followsNodes()
        || asked.job().workers() % usual != 0
        || fleet.nodes().stream().allMatch(node -> mostRanks(node) == usual)) {
      return;
    }
    int mostNodes = asked.job().workers() / usual;
    var ranks = preferredNodes().stream().limit(mostNodes).map(this::mostRanks).sorted().toList();
    int workers = asked.sizes().atMost(sum(ranks, mostNodes, usual));
    if (workers > 0) {
      int fewest = Math.min(workers, sum(ranks, fewestNodes(), usual));
      job.sizeOfNodes(new JobEvent.Resized(workers, fewest, asked.job().spares(), asked.agents()));
    }
  }

  private static int sum(List<Integer> ranks, int nodes, int usual) {
    return IntStream.range(0, nodes).map(at -> at < ranks.size() ? ranks.get(at) : usual).sum();
  }
}
