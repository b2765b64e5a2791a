package dev.muster.master.job.group;

import dev.muster.master.job.end.Restarts;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Staffing;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.WorkerLaunched;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;

/** Starts the workers that a job lacks, members first and then spares, each where there is room. */
final class MissingWorkerLauncher {
  private static final long LATE_NS = 500_000_000L;

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final WorkersPerNode shares;
  private final MeshSeating seating;
  private final Restarts restarts;
  private int firstWorldSize; // the world size when the first worker started; 0: unknown

  MissingWorkerLauncher(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      WorkersPerNode shares,
      MeshSeating seating,
      Restarts restarts) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.shares = shares;
    this.seating = seating;
    this.restarts = restarts;
  }

  void launch(Effects<JobEvent> fx) {
    shares.addUpNodes();
    if (job.ending() || backsOff(fx)) {
      return;
    }
    if (shares.followsNodes()) {
      launchOnEachNode(fx);
      return;
    }
    launchTensorGroups(fx);
    launchMissing(fx);
    for (int left = unfilledRanks(); left > 0; left--) {
      fleet.roomiest(shares.mostRanks()).ifPresent(node -> launchOn(node, fx));
    }
  }

  /** Whether workers are missing that may not start yet. */
  boolean backsOff(Effects<JobEvent> fx) {
    boolean lacks =
        shares.followsNodes()
            ? fleet.nodes().stream().anyMatch(node -> missingOn(node) > 0)
            : missing() > 0 || unfilledRanks() > 0 || !forTensorGroups(fx).isEmpty();
    return lacks && restarts.backOff(fx);
  }

  /**
   * A script derives its global batch from the first world size, which is in its environment. So
   * the first workers wait until the sizes of the nodes are known.
   */
  private void launchOnEachNode(Effects<JobEvent> fx) {
    if (firstWorldSize == 0) {
      if (!shares.enoughNodes()) {
        return;
      }
      firstWorldSize = job.spec().workers();
    }
    for (var node : fleet.nodes()) {
      for (int left = missingOn(node); left > 0; left--) {
        launchOn(node, fx);
      }
    }
  }

  private int missingOn(Node node) {
    if (!node.takesPart() || node.leaves()) {
      return 0;
    }
    var view =
        new Staffing.View(
            shares.alive(node),
            0,
            0,
            job.phase() == Phase.TRAINING,
            job.firstGroup() || resumesWithoutWorkers());
    var policy = new Staffing.Policy(shares.mostRanks(node), spares(), job.spec().replace());
    return Math.min(Staffing.launches(view, policy), node.freeSlots());
  }

  private int missing() {
    var count = fleet.count();
    var view =
        new Staffing.View(
            count.survivors(),
            count.spares(),
            count.starting(),
            job.phase() == Phase.TRAINING,
            job.firstGroup() || resumesWithoutWorkers());
    var staffing = job.config().staffing();
    return Staffing.launches(
        view, new Staffing.Policy(staffing.workers(), spares(), staffing.replace()));
  }

  /**
   * A script's spare loads for as long as a rank, so it starts after the first step. It starts with
   * the ranks if no worker may start later, if a fault is planned, or if it could stand in for the
   * ranks of a node that fails its health check.
   */
  private int spares() {
    var spec = job.spec();
    boolean ownNodeOnly = shares.followsNodes() || job.config().agents() == 1;
    boolean later =
        spec.worker().ownGroups() && spec.replace() && spec.faults().isEmpty() && ownNodeOnly;
    return later && job.firstGroup() ? 0 : job.spares();
  }

  /** The workers of a resumed run replace no lost workers, so they start under --no-replace too. */
  private boolean resumesWithoutWorkers() {
    return !job.config().staffing().replace() && job.nodesReturn() && fleet.count().members() == 0;
  }

  /** A spare on a node that has all the ranks it may have cannot take a rank of another node. */
  private int unfilledRanks() {
    int ranksMax = shares.mostRanks();
    boolean limited = ranksMax != Integer.MAX_VALUE && !job.firstGroup();
    if (!limited || !job.config().staffing().replace() || fleet.roomiest(ranksMax).isEmpty()) {
      return 0;
    }
    return job.spec().workers() - fleet.seatable(ranksMax);
  }

  /**
   * Completes tensor-parallel groups, unless workers that failed at their start call for a pause.
   */
  void launchTensorGroupsAfterBackOff(Effects<JobEvent> fx) {
    if (!forTensorGroups(fx).isEmpty() && !restarts.backOff(fx)) {
      launchTensorGroups(fx);
    }
  }

  /**
   * A spare on another node cannot complete a tensor-parallel group, so such groups are filled
   * first.
   */
  private void launchTensorGroups(Effects<JobEvent> fx) {
    var nodes = forTensorGroups(fx);
    while (!nodes.isEmpty() && missingTensorGroups() > 0) {
      var node = nodes.poll();
      for (int left = toCompleteGroup(node); left > 0; left--) {
        launchOn(node, fx);
      }
      if (hasRoomForGroup(node, fx)) {
        nodes.add(node);
      }
    }
  }

  private int missingTensorGroups() {
    int size = seating.tensorSize();
    boolean launches = job.spec().replace() || job.firstGroup() || resumesWithoutWorkers();
    return size == 1 || !launches
        ? 0
        : job.spec().workers() / size - fleet.groupsInsideNodes(size, shares.mostRanks());
  }

  /**
   * Returns the nodes with room: first the nodes where a group has lost a rank, then the emptiest.
   */
  private Queue<Node> forTensorGroups(Effects<JobEvent> fx) {
    if (missingTensorGroups() <= 0 || fleet.roomiest(Integer.MAX_VALUE).isEmpty()) {
      return new ArrayDeque<>(0);
    }
    int size = seating.tensorSize();
    var nodes =
        new PriorityQueue<>(
            Comparator.<Node, Boolean>comparing(node -> !lacksRank(node))
                .thenComparingInt(node -> node.alive() / size)
                .thenComparingInt(this::toCompleteGroup)
                .thenComparing(node -> node.id, WorkersPerNode.BY_NODE_RANK));
    fleet.nodes().stream().filter(node -> hasRoomForGroup(node, fx)).forEach(nodes::add);
    return nodes;
  }

  private boolean lacksRank(Node node) {
    int size = seating.tensorSize();
    return Math.ceilDiv(node.survivors(), size) > node.alive() / size;
  }

  private int toCompleteGroup(Node node) {
    return seating.tensorSize() - node.alive() % seating.tensorSize();
  }

  private boolean hasRoomForGroup(Node node, Effects<JobEvent> fx) {
    int more = toCompleteGroup(node);
    return node.takesPart()
        && !node.leaves()
        && more <= node.freeSlots()
        && node.alive() + more <= Math.min(shares.mostRanks(), shareOfNode(fx));
  }

  /**
   * Returns a node's share in whole tensor-parallel groups, since no group could use the remainder.
   */
  private int shareOfNode(Effects<JobEvent> fx) {
    int size = seating.tensorSize();
    int share = shares.ofNode(job.spec().workers() + job.spec().spares(), fx.nowNs());
    return Math.max(size, share / size * size);
  }

  private void launchMissing(Effects<JobEvent> fx) {
    for (int left = missing(); left > 0; left--) {
      var node = fleet.roomiest(perNodeLimit(fx));
      if (node.isEmpty()) {
        return;
      }
      if (buggified(Buggify.LAUNCH_LATE, fx)) {
        fx.timer("launch", LATE_NS, new JobEvent.Recheck());
        return;
      }
      launchOn(node.get(), fx);
    }
  }

  private boolean buggified(Buggify point, Effects<JobEvent> fx) {
    return fx.buggified(point, job.highest().number());
  }

  /** At first no node gets more than its share: other nodes may still be on their way. */
  private int perNodeLimit(Effects<JobEvent> fx) {
    var spec = job.spec();
    int ranksMax = shares.mostRanks();
    int limit = ranksMax == Integer.MAX_VALUE ? ranksMax : ranksMax + spec.spares();
    return job.firstGroup() && buggified(Buggify.CROWDED_START, fx)
        ? limit
        : Math.min(limit, shareOfNode(fx));
  }

  void launchOn(Node node, Effects<JobEvent> fx) {
    var worker = fleet.add(new WorkerId(node.id, node.nextWorkerNumber()), fx.nowNs());
    fx.note(new WorkerLaunched(worker.id).observation());
    orders.send(node.id, new ToAgent.Launch(worker.id, firstWorldSize), fx);
    fx.timer(
        "start/" + worker.id, startTimeoutNs(worker.id, fx), new JobEvent.StartOverdue(worker.id));
  }

  private long startTimeoutNs(WorkerId worker, Effects<JobEvent> fx) {
    long timeoutNs = job.spec().startTimeoutNs();
    boolean early = fx.buggified(Buggify.START_OVERDUE_EARLY, worker.hashCode());
    return early ? GroupBuggify.soon(timeoutNs) : timeoutNs;
  }
}
