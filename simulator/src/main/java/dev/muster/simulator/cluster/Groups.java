package dev.muster.simulator.cluster;

import dev.muster.protocol.Group;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.simulator.World;
import dev.muster.simulator.checkpoint.Saving;
import dev.muster.simulator.checkpoint.SharedStorage;
import dev.muster.simulator.checkpoint.StateId;
import dev.muster.worker.agent.AgentEvent;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** The groups that the master orders, from the order to the last step: the modelled data plane. */
public final class Groups {
  private static final int WATCHED_STEPS = 8; // after a change of pace
  private static final long WATCHED_NS = 20_000_000_000L;
  private static final long WATCHED_BEFORE_NS = 1_000_000_000L; // a verdict at the earliest
  private static final double MARGIN = 1.5; // below the detector's factor no step can look hung
  private static final int KEPT_GROUPS = 4; // of the older ones only their members know

  private final World world;
  private final Cluster cluster;
  private final Costs costs;
  private final CheckpointModel checkpoints;
  private final Saving saving;
  private final SharedStorage storage;
  private final Saves saves;
  private final JobSpec job;
  private final TimeSkipping calm;
  private final ClusterListener listener;
  private final TreeMap<Long, SimulatedGroup> groups = new TreeMap<>();
  private final Set<Long> opened = new HashSet<>(); // ever; orders may be read late
  private final NewestCheckpoint checkpoint;
  private final DataNetwork network;
  private final SilentFaults silent;
  private SimulatedGroup lastOpened;

  Groups(
      World world,
      Cluster cluster,
      Costs costs,
      CheckpointModel checkpoints,
      Saving saving,
      SharedStorage storage,
      JobSpec job,
      TimeSkipping calm,
      ClusterListener listener) {
    this.world = world;
    this.cluster = cluster;
    this.costs = costs;
    this.checkpoints = checkpoints;
    this.checkpoint = new NewestCheckpoint(checkpoints, costs.stepNs());
    this.saving = saving;
    this.storage = storage;
    this.silent = new SilentFaults(world, job.hang().floorNs());
    this.saves = new Saves(world, saving, job.steps(), silent.replicas(), this::awaitLastStep);
    this.job = job;
    this.calm = calm;
    this.listener = listener;
    this.network = new DataNetwork(world, this);
  }

  DataNetwork network() {
    return network;
  }

  /** Returns what injects faults that end no process. */
  public SilentFaults silent() {
    return silent;
  }

  /** A worker saves what it holds, as the job ends. */
  void saveLast(SimulatedNode node, SimulatedWorker worker, ToWorker.SaveLast order) {
    saves.last(node, worker, order);
  }

  /** Null when it was never ordered, or long ago. */
  public SimulatedGroup of(long generation) {
    return groups.get(generation);
  }

  /** A node heard the order that makes this group. */
  public SimulatedGroup opened(ToAgent.Form form) {
    if (lastOpened != null && lastOpened.form() == form) { // all its nodes ask in turn
      return lastOpened;
    }
    long generation = form.group().generation().number();
    if (opened.add(generation)) {
      listener.opened(world.nowNs(), form);
      groups.put(generation, group(form));
      if (saving.on()) {
        of(generation).couldLoad(SoundStates.of(cluster, form.group()), cluster.storedStates());
      }
      forgetEndedGroups();
    }
    lastOpened = of(generation);
    return lastOpened;
  }

  private void forgetEndedGroups() {
    while (groups.size() > KEPT_GROUPS && groups.firstEntry().getValue().ended()) {
      groups.pollFirstEntry().getValue().forget();
    }
  }

  /** The master orders where the state in memory ends; what is lost is read from a checkpoint. */
  private SimulatedGroup group(ToAgent.Form form) {
    boolean fromCheckpoint = stateLost(form);
    long startStep = fromCheckpoint ? checkpoint.step() : form.startStep();
    long readNs = fromCheckpoint ? checkpoint.readNs() : -1;
    var pace = pace(form, startStep);
    return new SimulatedGroup(form, pace, readNs, job.steps(), listener, this::ended);
  }

  private Pace pace(ToAgent.Form form, long startStep) {
    long stepNs = costs.stepNs();
    return saving.on()
        ? new Pace(
            startStep, stepNs, form.saveEvery(), saving.stallNs(stepNs, saveTogether(form.group())))
        : checkpoints.pace(startStep, stepNs);
  }

  /** Ranks of the host that has most to save; one of a host saves a state that all of them hold. */
  private int saveTogether(Group group) {
    return saving.sharded()
        ? IntStream.range(0, group.nodes().size()).map(n -> group.at(n).size()).max().orElse(1)
        : 1;
  }

  private boolean stateLost(ToAgent.Form form) {
    if (groups.isEmpty() || saving.on()) {
      return false;
    }
    checkpoint.made(groups.lastEntry().getValue(), world.nowNs());
    return checkpoint.isNeeded(form);
  }

  /** A host is gone, and what was in its memory. */
  void hostLost(SimulatedNode node) {
    newest().ifPresent(last -> checkpoint.made(last, world.nowNs()));
    checkpoint.lost(node);
  }

  /** A member entered. Once all have begun collective initialisation, they join, restore, step. */
  void entered(SimulatedGroup group) {
    if (group.isFull()) {
      after(group, costs.joinNs(group.worldSize()), () -> joined(group));
    }
  }

  /**
   * All members of a node go on from one group into the next, holding their state, and are not
   * modelled one by one there until {@link Processes#modelled}.
   *
   * @return the place of their node in that group
   */
  public int follow(SimulatedNode node, int members, SimulatedGroup from, SimulatedGroup to) {
    int place = to.enter(node, members);
    listener.entered(
        world.nowNs(), node.index(), members, from.generation(), to.generation(), true, true);
    entered(to);
    return place;
  }

  /** A cut is over: a group that waited for that is connected now. */
  void connect() {
    newest().filter(group -> !group.ended()).ifPresent(this::entered);
  }

  private void joined(SimulatedGroup group) {
    if (group.connected() || network.divides(group)) {
      return;
    }
    pass(group, Milestone.JOINED);
    listener.complete(world.nowNs(), group.generation());
    long restoreNs = restoreNs(group);
    if (restoreNs >= job.startTimeoutNs()) {
      after(group, job.startTimeoutNs() / 8, () -> tellOfRestoring(group, restoreNs));
    }
    after(group, restoreNs, () -> train(group));
  }

  /**
   * The master waits for a large state as long as a node tells that it comes, so the looks of one
   * are played; not at once, as settling it while answers are on their way settles all nodes.
   */
  private void tellOfRestoring(SimulatedGroup group, long forNs) {
    group.nodes().getFirst().calm().watch(world.nowNs() + forNs);
  }

  private long restoreNs(SimulatedGroup group) {
    if (group.fromCheckpoint()) {
      return group.readNs();
    }
    var read = group.form().restore();
    long readNs = read == null ? 0 : saving.readNs(read.from());
    if (read != null && read.from() == ToAgent.Medium.STORAGE && storage.out()) {
      readNs += Restoring.RETRIES_NS;
    }
    return group.form().needState().isEmpty() ? 0 : readNs + costs.restoreNs();
  }

  private void train(SimulatedGroup group) {
    if (saving.on() && !(silent.replicas().allowRestore(group) && restored(group))) {
      group.stall(null, world.nowNs());
      return;
    }
    if (saving.on()) {
      cluster.resumes(
          group.generation(),
          group.startStep(),
          still(group.sound(), SoundStates.of(cluster, group.form().group())),
          still(group.stored(), cluster.storedStates()));
    }
    group.train(world.nowNs());
    checkpoint.trains(group);
    pace(group);
    listener.trains(world.nowNs(), group.generation(), group.startStep());
    pass(group, Milestone.RESTORED);
    tellParts(group);
    after(group, group.steps().leftNs(firstStep(group), world.nowNs()), () -> stepped(group));
    awaitLastStep(group);
    silent.trains(group);
  }

  private static List<StateId> still(List<StateId> before, List<StateId> now) {
    return before.stream().filter(now::contains).toList();
  }

  /** As the first rank does for all, where some hold the same. */
  private void tellParts(SimulatedGroup group) {
    var parts = saving.partsOfAny(group.worldSize());
    if (!parts.isEmpty()) {
      var told = new FromWorker.Parts(group.generation(), parts);
      group.members((node, member) -> {
        if (group.form().group().rankOf(member.id).orElse(-1) == 0) {
          node.tell(new AgentEvent.Said(member.id, told));
        }
      });
    }
  }

  private boolean restored(SimulatedGroup group) {
    var parts = new Restoring(group, saving, storage).run();
    parts.ifPresent(byRank -> {
      listener.restored(world.nowNs(), group.form(), byRank);
      byRank.stream()
          .flatMap(List::stream)
          .findFirst()
          .ifPresent(first -> group.startsFrom(first.state()));
    });
    return parts.isPresent();
  }

  private long firstStep(SimulatedGroup group) {
    return Math.min(job.steps(), group.startStep() + 1);
  }

  /** A group steps as fast as its slowest host. */
  private void pace(SimulatedGroup group) {
    double slowest = slowest(group);
    if (MARGIN / slowest >= job.hang().factor()) {
      watch(group);
    }
    group.steps().speed(slowest, world.nowNs());
    saves.arm(group);
    group.nodes().forEach(node -> node.calm().paced(group.steps().stepNs()));
  }

  private static double slowest(SimulatedGroup group) {
    double slowest = 1;
    for (var node : group.nodes()) {
      slowest = Math.min(slowest, node.speed());
    }
    return slowest;
  }

  private void stepped(SimulatedGroup group) {
    long leftNs = group.steps().leftNs(firstStep(group), world.nowNs());
    if (leftNs > 0) { // it was slowed down meanwhile
      after(group, leftNs, () -> stepped(group));
      return;
    }
    pass(group, Milestone.STEPPED);
  }

  private void pass(SimulatedGroup group, Milestone milestone) {
    group.pass(milestone, world.nowNs());
    group.each(group.said(milestone));
    calm.passed(group, milestone);
  }

  /** It may be years ahead, so it must not hold the group, of which there will be thousands. */
  private void awaitLastStep(SimulatedGroup group) {
    long generation = group.generation();
    long leftNs = group.steps().leftNs(world.nowNs());
    long awaitedNs = world.nowNs() + leftNs;
    group.awaitedNs(awaitedNs);
    world.after(
        leftNs,
        () -> {
          var still = of(generation);
          if (still != null && !still.ended() && still.awaitedNs() == awaitedNs) {
            finished(still);
          }
        });
  }

  private void finished(SimulatedGroup group) {
    if (group.steps().leftNs(world.nowNs()) > 0) { // it was slowed down meanwhile
      awaitLastStep(group);
      return;
    }
    long last = group.committed(world.nowNs());
    group.each(new FromWorker.Finished(group.generation(), last, null, "", List.of()));
  }

  private void after(SimulatedGroup group, long delayNs, Runnable action) {
    world.after(
        delayNs,
        () -> {
          if (!group.ended()) {
            action.run();
          }
        });
  }

  // ---- what is known of them

  /** Empty before the first. */
  public Optional<SimulatedGroup> newest() {
    return groups.isEmpty() ? Optional.empty() : Optional.of(groups.lastEntry().getValue());
  }

  /** Newest step of the newest group. */
  long committed() {
    return newest().map(group -> group.committed(world.nowNs())).orElse(0L);
  }

  /** What the newest group has done so far, null when it does not train. */
  ClusterListener.Trained training() {
    return newest()
        .filter(group -> group.trains(world.nowNs()))
        .map(group -> group.steps().trained(world.nowNs()))
        .orElse(null);
  }

  /** The speed of one of the hosts is another from now on. */
  void speedChanged() {
    newest().ifPresent(this::pace);
  }

  /** Some nodes do not know the last step; one at least does, or nobody had committed it. */
  private void divide(SimulatedGroup group) {
    if (!group.canBeInDoubt(world.nowNs())) {
      return;
    }
    var unsure = group.nodes().stream().filter(node -> doubts(node, group)).toList();
    if (unsure.size() < group.nodes().size()) {
      unsure.forEach(node -> {
        int members = group.form().group().on(node.id()).size();
        listener.inDoubt(world.nowNs(), node.index(), group.generation(), members);
        group.doubts().add(node.id());
      });
    }
  }

  private boolean doubts(SimulatedNode node, SimulatedGroup group) {
    return group.doubts().mayDoubt(node.id(), group.committed(world.nowNs()))
        && world
            .buggifier()
            .take(node.peer(), Buggify.STEP_IN_DOUBT, group.generation(), world.nowNs());
  }

  /** Members that wait for too long for the next group look hung, too. */
  private void ended(SimulatedGroup group) {
    divide(group);
    long boundNs = Math.max(job.startTimeoutNs(), job.hang().floorNs());
    long leftNs = boundNs - group.steps().withoutProgressNs(world.nowNs()) - WATCHED_BEFORE_NS;
    var nodes = group.nodes(); // it may be forgotten by then
    world.after(leftNs, () -> nodes.forEach(node -> node.calm().watchIn(group)));
  }

  /** A step that takes so much longer than it used to may look like a hang. */
  private void watch(SimulatedGroup group) {
    long untilNs = world.nowNs() + WATCHED_STEPS * group.steps().stepNs() + WATCHED_NS;
    group.nodes().forEach(node -> node.calm().watch(untilNs));
  }
}
