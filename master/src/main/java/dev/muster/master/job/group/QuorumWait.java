package dev.muster.master.job.group;

import dev.muster.master.job.end.Restarts;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.saving.Inventory;
import dev.muster.master.job.saving.StorageChecks;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.Recoveries;
import dev.muster.master.job.state.StatusLine;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.master.rendezvous.Rendezvous;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.Optional;
import java.util.stream.Stream;

/** Waits until the next group can form: for workers, and for nodes that may hold later steps. */
public final class QuorumWait {
  static final String PAUSED = "paused by an operator, until it is resumed";

  private static final String RECHECK = "recheck";
  private static final int FEW_NODES = 64;
  private static final int FEW_WORKERS = 16;
  private static final long BATCH_NS = 200_000_000L;

  private final JobState state;
  private final StatusLine status;
  private final AbsentStateHolders holders;
  private final Inventory inventory;
  private final StorageChecks storage;
  private final MissingWorkerLauncher launching;
  private final MemberSelection selection;
  private final HealthCheckScheduler fitness;
  private final StragglerReplacement replacement;
  private final ShrinkOrWait meanwhile;
  private final LayoutChoice layouts;
  private final Fleet fleet;
  private final transient WorkersPerNode shares;
  private final Restarts restarts;

  /**
   * Creates the wait for the groups of one job.
   *
   * @param shares knows how many ranks and processes one node gets
   * @param parts knows which shards of the state the workers hold
   * @param holders the absent nodes whose workers may hold later steps
   * @param inventory finds out which checkpoints are on storage
   * @param storage knows which nodes share the storage
   * @param fitness knows which nodes are excluded, and which are slow
   * @param recoveries know what another group costs
   * @param layouts the layouts that a group may have
   */
  public QuorumWait(
      JobState state,
      Fleet fleet,
      AgentCommands orders,
      WorkersPerNode shares,
      HeldShards parts,
      StatusLine status,
      AbsentStateHolders holders,
      Inventory inventory,
      StorageChecks storage,
      HealthCheckScheduler fitness,
      Recoveries recoveries,
      LayoutChoice layouts,
      MeshSeating seating,
      Restarts restarts) {
    this.state = state;
    this.status = status;
    this.holders = holders;
    this.inventory = inventory;
    this.storage = storage;
    this.launching = new MissingWorkerLauncher(state, fleet, orders, shares, seating, restarts);
    this.restarts = restarts;
    this.meanwhile = new ShrinkOrWait(state, layouts, recoveries);
    this.layouts = layouts;
    this.selection =
        new MemberSelection(
            state, fleet, shares, parts, fitness.slow(), meanwhile, layouts, seating);
    this.fleet = fleet;
    this.shares = shares;
    this.fitness = fitness;
    this.replacement = new StragglerReplacement(state, recoveries);
  }

  /** A new master has to ask the nodes again for answers that were not journaled. */
  void masterReplaced() {
    inventory.masterReplaced();
    storage.masterReplaced();
    state.masterReplaced();
  }

  /** The newest group trains. */
  void trains(Effects<JobEvent> fx) {
    meanwhile.begins(fx.nowNs());
  }

  /** A group ends. */
  void ends(Effects<JobEvent> fx) {
    if (state.phase() == Phase.TRAINING) {
      meanwhile.ends(fx.nowNs());
    } else if (state.phase() == Phase.JOINING) {
      layouts.neverTrained(state.group().worldSize());
    }
  }

  /** A worker is ready to join a group. */
  void ready(WorkerId worker) {
    restarts.started();
    fleet.worker(worker).filter(Worker::ready).ifPresent(meanwhile::ready);
  }

  /**
   * Returns whether more workers are starting than replace the loss of a few nodes. Stand-ins are
   * all replaced, one after the other.
   */
  boolean manyStarting() {
    return state.hasStandIns() || fleet.count().starting() > FEW_WORKERS;
  }

  /**
   * Returns whether the next decision is left to a {@link JobEvent.Recheck} that follows shortly.
   * Where ranks belong to nodes, each decision sorts all nodes, so a decision for every message of
   * a large fleet would take quadratic time.
   */
  boolean postpones(Effects<JobEvent> fx) {
    if (fleet.nodes().size() <= FEW_NODES || !shares.followsNodes()) {
      return false;
    }
    // A fixed grid, so that a steady flow of messages does not postpone the recheck.
    fx.timer("batch", BATCH_NS - Math.floorMod(fx.nowNs(), BATCH_NS), new JobEvent.Recheck());
    return true;
  }

  /** A worker is gone, maybe with its node. */
  void lost(Worker worker, Effects<JobEvent> fx) {
    if (fleet.node(worker.id.node()).lost()) {
      meanwhile.lost(worker.id.node(), fx.nowNs());
    }
  }

  /** A node has registered, and can be asked about the storage. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    meanwhile.back(node, fx.nowNs());
    inventory.nodeBack(node, fx);
    storage.nodeBack(node, fx);
  }

  /** A node has listed the checkpoints on storage. */
  void listed(ToMaster.CheckpointsListed listed, Effects<JobEvent> fx) {
    inventory.listed(listed, fx);
  }

  /** Starts the workers that are missing, also while a group trains or ends. */
  void launch(Effects<JobEvent> fx) {
    if (!state.launchesWithheld()) {
      launching.launch(fx);
    }
  }

  /** Starts the workers that whole tensor-parallel groups lack on the nodes that stay. */
  void launchTensorGroups(Effects<JobEvent> fx) {
    if (!state.launchesWithheld()) {
      launching.launchTensorGroupsAfterBackOff(fx);
    }
  }

  /** Starts a worker in the place of a retired worker, even if lost workers are not replaced. */
  void replace(NodeId node, Effects<JobEvent> fx) {
    boolean hasRoom = fleet.node(node).freeSlots() > 0;
    if (fleet.node(node).takesPart()
        && !fleet.node(node).leaves()
        && hasRoom
        && !state.launchesWithheld()) {
      launching.launchOn(fleet.node(node), fx);
    }
  }

  /** Returns the decision to act on; empty: the job waits, and {@link JobEvent.Recheck} follows. */
  Optional<Rendezvous.Decision> decide(Effects<JobEvent> fx) {
    if (state.paused()) {
      status.says(Doing.WAITING, PAUSED, fx);
      return Optional.empty();
    }
    if (holders.anySuspect()) {
      status.says(
          Doing.WAITING,
          "waiting for a node that holds the last committed step: it disconnected a moment ago",
          fx);
      return Optional.empty();
    }
    if (waitsForHolder(fx)) {
      return Optional.empty();
    }
    var storageProblem = inventory.insist(fx);
    if (storageProblem.isPresent()) {
      return Optional.of(new Rendezvous.Decision.GiveUp(storageProblem.get()));
    }
    long inventoryLeftNs = inventory.leftNs(fx.nowNs());
    if (inventoryLeftNs > 0) {
      status.says(
          Doing.WAITING, "waiting for a node to report which checkpoints are on storage", fx);
      recheckIn(inventoryLeftNs, fx);
      return Optional.empty();
    }
    storage.concludeIfDue(fx);
    long checkLeftNs = storage.leftNs(fx.nowNs());
    if (checkLeftNs > 0) {
      status.says(Doing.WAITING, "waiting for nodes to check the checkpoint storage", fx);
      recheckIn(checkLeftNs, fx);
      return Optional.empty();
    }
    if (tooFew() && launching.backsOff(fx)) { // no worker starts, so the group would shrink
      status.says(Doing.WAITING, Restarts.WAITING, fx);
      return Optional.empty();
    }
    if (state.firstGroup() && fitness.underWay() && !tooFew()) {
      // The group forms when the node checks end. To choose it for each spare that becomes ready
      // before then would take quadratic time.
      return Optional.empty();
    }
    var decision = selection.decide(fx);
    if (decision instanceof Rendezvous.Decision.Wait(var afterNs, var reason)) {
      status.waiting(reason + fitness.remark(), fx);
      recheckIn(afterNs, fx);
      return Optional.empty();
    }
    if (decision instanceof Rendezvous.Decision.Form(var workers, var _)
        && inventory.asksAboutCommit(workers.getFirst().node(), fx)) {
      return decide(fx);
    }
    return Optional.of(decision);
  }

  /** Ranks that end with their group could not pass their state on, even if they came back. */
  private boolean canRanksPassState() {
    return !state.files().used() && !state.hasStandIns();
  }

  private boolean waitsForHolder(Effects<JobEvent> fx) {
    var holder = holders.awaited(fx.nowNs()).filter(_ -> canRanksPassState());
    if (holder.isEmpty()) {
      return false;
    }
    long leaseLeftNs = holders.leaseLeftNs(holder.get(), fx.nowNs());
    long redoLeftNs = redoLeftNs(fx.nowNs());
    if (redoLeftNs <= 0) {
      return false;
    }
    status.says(
        Doing.WAITING,
        "waiting for node %s, which may hold a later step than all others, %s"
            .formatted(
                holder.get(),
                redoLeftNs < leaseLeftNs
                    ? "for as long as its steps would take to redo"
                    : "until its lease expires"),
        fx);
    recheckIn(Math.min(leaseLeftNs, redoLeftNs), fx);
    return true;
  }

  /** Returns when the wait for dead nodes will have cost as much as their steps are worth. */
  private long redoLeftNs(long nowNs) {
    var steps = holders.stepsAtStake(nowNs);
    // The group's mean step includes its compilation and evaluations, which are not redone.
    long redoNs =
        steps.isEmpty()
            ? Long.MAX_VALUE
            : Math.min(
                meanwhile.redoNs(steps.getAsLong()).orElse(Long.MAX_VALUE),
                holders.usualNs(steps.getAsLong()).orElse(Long.MAX_VALUE));
    return redoNs - Math.max(0, nowNs - state.gatheringSinceNs());
  }

  /** The next group forms now. */
  void forms(Effects<JobEvent> fx) {
    end(fx);
    if (canRanksPassState()) {
      holders.giveUp(fx);
    }
  }

  /** Why a group of these workers could not keep checkpoints; empty if it can. */
  Optional<String> storageObstacle(Stream<WorkerId> workers) {
    return storage.obstacle(workers.map(WorkerId::node));
  }

  private boolean tooFew() {
    return fleet.count().survivors() + selection.candidates() < state.spec().workers();
  }

  private void recheckIn(long ns, Effects<JobEvent> fx) {
    long waitNs = GroupBuggify.waitNs(Buggify.WAIT_EARLY, ns, state.group(), fx);
    fx.timer(RECHECK, waitNs, new JobEvent.Recheck());
  }

  /** Stops waiting for workers. */
  void end(Effects<JobEvent> fx) {
    fx.cancel(RECHECK);
  }

  /**
   * Returns whether a worker could join a group that trains with fewer workers than wanted. A
   * worker may have become ready at any time: while the smaller group began, or while its node was
   * away.
   */
  boolean couldGrow(Effects<JobEvent> fx) {
    return state.phase() == Phase.TRAINING
        && state.spec().replace()
        && state.group().worldSize() < state.spec().workers()
        && largerPays(state.group().worldSize() + selection.candidates(), fx);
  }

  private boolean largerPays(int present, Effects<JobEvent> fx) {
    int most = state.files().atMost(Math.min(present, state.spec().workers()));
    int size = layouts.sizes(most).stream().findFirst().orElse(0);
    return size > state.group().worldSize() && meanwhile.growthPays(size, fx);
  }

  /** Returns the spare for which the group ends now; empty: the group waits for more spares. */
  Optional<WorkerId> newcomer(Effects<JobEvent> fx) {
    long waitNs =
        Math.max(
            Growth.waitNs(selection.growth(), state.spec().startTimeoutNs(), fx.nowNs()),
            selection.lastCallLeftNs(fx.nowNs()));
    if (waitNs > 0) {
      fx.timer(RECHECK, waitNs, new JobEvent.Recheck());
      return Optional.empty();
    }
    int present = state.group().worldSize() + selection.candidates();
    int usable = selection.usable(present);
    return usable == present || largerPays(usable, fx)
        ? Optional.of(selection.spares().getFirst().id)
        : Optional.empty();
  }

  /** Returns the members and the spares that may take a rank. */
  Stream<WorkerId> candidates() {
    return Stream.concat(
        fleet.survivors().stream(), selection.spares().stream().map(spare -> spare.id));
  }

  /** Returns whether the group that trains should end to bring split tensor groups together. */
  boolean rejoinsTensorGroups() {
    return state.spec().replace() && !state.hasStandIns() && selection.rejoinsTensorGroups();
  }

  /** Why the group that trains ends for the sake of a faster node; empty: the group continues. */
  Optional<String> faster(Effects<JobEvent> fx) {
    var node =
        state.spec().replace() && !state.hasStandIns()
            ? selection.replaceable()
            : Optional.<Node>empty();
    if (node.isEmpty()) {
      return Optional.empty();
    }
    var slow = fitness.slow().of(node.get());
    long waitNs = replacement.waitNs(slow, fx.nowNs());
    if (waitNs > 0) {
      if (waitNs != StragglerReplacement.NEVER) {
        fx.timer("faster", waitNs, new JobEvent.Recheck());
      }
      return Optional.empty();
    }
    return Optional.of(
        "node %s is slow, and a spare on a faster one takes its place: %s"
            .formatted(node.get().id, HealthCheckReports.what(slow)));
  }
}
