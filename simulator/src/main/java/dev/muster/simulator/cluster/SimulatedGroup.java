package dev.muster.simulator.cluster;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.simulator.World;
import dev.muster.simulator.checkpoint.StateId;
import dev.muster.worker.agent.AgentEvent;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.OptionalInt;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * The data plane of one generation: who has entered it ({@link GroupMembers}), how far it has come
 * ({@link GroupSteps}), and how it ends.
 */
public final class SimulatedGroup {
  private static final long NEVER = Long.MAX_VALUE;
  private static final long UNKNOWN = -1; // arrivals on other hosts

  private final Generation generation;
  private final int worldSize;
  private final long orderedStep;
  private final long readNs;
  private final long lastStep;
  private final ClusterListener listener;
  private final Consumer<SimulatedGroup> atEnd;
  private final GroupMembers members = new GroupMembers();
  private final GroupSteps steps;
  private final InDoubtNodes doubts = new InDoubtNodes();
  private final long[] passedNs = new long[Milestone.values().length];
  private ToAgent.Form form; // null once it is forgotten
  private long firstStep;
  private WorkerId culprit; // holds up the others; null: nobody
  private int culpritRank = -1;
  private List<Long> lastArrivals; // null while it goes on
  private long revokedNs = NEVER;
  private boolean separated; // its hosts do not hear each other
  private boolean halted; // after a step that all of them know
  private StateId startState; // null unless the job makes checkpoints of its own
  private List<StateId> sound = List.of(); // when it was ordered
  private List<StateId> stored = List.of(); // likewise
  private long savedTo; // newest step of which a save began
  private long ticket;
  private long awaitedNs;

  /**
   * @param readNs its modelled checkpoint; below 0: it begins with what its members hold
   */
  SimulatedGroup(
      ToAgent.Form form,
      Pace pace,
      long readNs,
      long lastStep,
      ClusterListener listener,
      Consumer<SimulatedGroup> atEnd) {
    this.generation = form.group().generation();
    this.worldSize = form.group().worldSize();
    this.orderedStep = form.startStep();
    this.form = form;
    this.steps = new GroupSteps(pace, lastStep);
    this.readNs = readNs;
    this.lastStep = lastStep;
    this.listener = listener;
    this.atEnd = atEnd;
    this.savedTo = pace.startStep();
    Arrays.fill(passedNs, NEVER);
  }

  /** Null once it is forgotten. */
  public ToAgent.Form form() {
    return form;
  }

  /** As the master knows it. */
  long orderedStep() {
    return orderedStep;
  }

  /** Differs from the ordered one when the state comes from a checkpoint. */
  long startStep() {
    return steps.firstStep();
  }

  boolean fromCheckpoint() {
    return readNs >= 0;
  }

  long readNs() {
    return readNs;
  }

  /**
   * The world needs it no more. Workers that were in it, and agents that slept since, may remember
   * it for weeks, and there will be thousands: only how it went is kept.
   */
  void forget() {
    form = null;
    members.forget();
    lastArrivals = null;
  }

  public long generation() {
    return generation.number();
  }

  int worldSize() {
    return worldSize;
  }

  /** How far it has come, and how fast. */
  public GroupSteps steps() {
    return steps;
  }

  /** Who does not know of its last step. */
  InDoubtNodes doubts() {
    return doubts;
  }

  // ---- who is in it

  /** Its nodes, each once. */
  public List<SimulatedNode> nodes() {
    return members.nodes();
  }

  /** Returns the index of the node at this place of {@link #nodes}, without reading the node. */
  public int nodeIndex(int place) {
    return members.number(place);
  }

  void enter(SimulatedNode node, SimulatedWorker member) {
    members.enter(node, member);
  }

  /** As {@link Groups#follow}. */
  int enter(SimulatedNode node, int count) {
    return members.enter(node, count);
  }

  /** The numbers of the nodes whose members entered as one. */
  public IntStream followers() {
    return members.counted();
  }

  /** As {@link Processes#modelled}. */
  void modelled(int place, List<SimulatedWorker> one) {
    members.modelled(place, one);
  }

  /** Whether all have begun collective initialisation. */
  boolean isFull() {
    return members.size() == worldSize();
  }

  /** What all its living members tell their agents at this moment. */
  void each(FromWorker message) {
    members((node, member) -> node.tell(new AgentEvent.Said(member.id, message)));
  }

  /** Its members that are alive and can act, node by node. */
  void members(BiConsumer<SimulatedNode, SimulatedWorker> action) {
    members.each(member -> member.group == this && !member.gone && !member.hung, action);
  }

  // ---- what it saves

  /** When it is ordered; see {@link ClusterListener#resumed}. */
  void couldLoad(List<StateId> soundStates, List<StateId> storedStates) {
    sound = soundStates;
    stored = storedStates;
  }

  List<StateId> sound() {
    return sound;
  }

  List<StateId> stored() {
    return stored;
  }

  /** All ranks hold this before its first step. */
  void startsFrom(StateId state) {
    startState = state;
  }

  StateId stateAt(long step) {
    return step > startStep() ? new StateId(generation(), step) : startState;
  }

  long savedTo() {
    return savedTo;
  }

  void savedTo(long step) {
    savedTo = step;
  }

  /** What all its members that save have heard about how often; empty while they have not. */
  OptionalInt orderedSaves() {
    var heard = new TreeSet<Integer>();
    members((node, worker) -> heard.add(worker.saveEvery()));
    heard.remove(0);
    return heard.size() == 1 ? OptionalInt.of(heard.first()) : OptionalInt.empty();
  }

  /** When its last step is looked for, as it was reckoned last. */
  long awaitedNs() {
    return awaitedNs;
  }

  void awaitedNs(long atNs) {
    awaitedNs = atNs;
  }

  /** Whatever waits with an older one is void. */
  long nextTicket() {
    return ++ticket;
  }

  boolean holdsTicket(long held) {
    return ticket == held;
  }

  // ---- its way to the first step

  /** All its members pass this now. */
  void pass(Milestone milestone, long nowNs) {
    passedNs[milestone.ordinal()] = nowNs;
    firstStep = milestone == Milestone.STEPPED ? committed(nowNs) : firstStep;
  }

  /** Whether its ranks have met. */
  boolean connected() {
    return passed(Milestone.JOINED);
  }

  /** Whether all its members have, by now. */
  public boolean passed(Milestone milestone) {
    return passedNs(milestone) != NEVER;
  }

  public long passedNs(Milestone milestone) {
    return passedNs[milestone.ordinal()];
  }

  /** What every member says that passed this. */
  public FromWorker said(Milestone milestone) {
    return switch (milestone) {
      case JOINED -> new FromWorker.Joined(generation());
      case RESTORED -> new FromWorker.Restored(generation(), startStep());
      case STEPPED -> new FromWorker.Stepped(generation(), firstStep);
    };
  }

  /** What the agent of a node tells whose members all said that. */
  public ToMaster.Reached reached(NodeId node, Milestone milestone) {
    long step =
        switch (milestone) {
          case JOINED -> orderedStep;
          case RESTORED -> startStep();
          case STEPPED -> firstStep;
        };
    return new ToMaster.Reached(node, generation, milestone, step);
  }

  // ---- training

  void train(long nowNs) {
    steps.begin(nowNs);
  }

  /** Whether all its members held its first state by then. */
  public boolean restored(long atNs) {
    return steps.begunBy(atNs);
  }

  boolean trains(long nowNs) {
    return restored(nowNs) && !ended();
  }

  public boolean endedBy(long atNs) {
    return steps.endedBy(atNs);
  }

  public boolean ended() {
    return steps.ended();
  }

  /** Acts once this step is committed, unless the group ends before. */
  void afterStep(World world, long step, Runnable action) {
    if (ended()) {
      return;
    }
    long leftNs = steps.leftNs(step, world.nowNs());
    if (leftNs > 0) { // it may be slowed down meanwhile
      world.after(leftNs, () -> afterStep(world, step, action));
    } else {
      action.run();
    }
  }

  /** Its newest step at that time. */
  public long committed(long nowNs) {
    return steps.committed(nowNs);
  }

  /** As members of this node know; doubt begins with the end. */
  long committed(NodeId node, long nowNs) {
    return known(nowNs) - (endedBy(nowNs) && doubts.has(node) ? 1 : 0);
  }

  /** What members tell: until they have read a checkpoint, they hold what they entered with. */
  public long known(long nowNs) {
    return restored(nowNs) ? committed(nowNs) : orderedStep;
  }

  /**
   * What the control pages of its members count: steps, and whatever is read or saved meanwhile, as
   * that takes its time and is no hang.
   */
  long progress(long atNs) {
    return restored(atNs)
        ? committed(atNs) + 1 + steps.heldUpNs(atNs)
        : Math.min(0, passedNs(Milestone.JOINED) - steps.untilNs(atNs));
  }

  /** Whether it may have ended while the votes for its last step were on their way. */
  boolean canBeInDoubt(long nowNs) {
    long last = committed(nowNs);
    return !halted
        && passed(Milestone.STEPPED)
        && last > firstStep
        && last > savedTo
        && last < lastStep;
  }

  // ---- its end

  /** A member stopped: the step in flight never commits. */
  void stall(WorkerId by, long nowNs) {
    if (!ended()) {
      listener.stopped(nowNs, generation(), steps.trained(nowNs));
      steps.end(nowNs);
      culprit = by;
      culpritRank = by == null ? -1 : form.group().rankOf(by).orElse(-1);
      atEnd.accept(this);
    }
  }

  /** Its hosts stop hearing each other: they all wait, and none sees how far the others are. */
  void separate(long nowNs) {
    separated = true;
    stall(null, nowNs);
  }

  /** All its members have made this step, and begin no other. */
  void halt(long nowNs) {
    halted = !ended();
    stall(null, nowNs);
  }

  void revoke(long nowNs) {
    stall(null, nowNs);
    revokedNs = Math.min(revokedNs, nowNs);
  }

  boolean revokedBy(long atNs) {
    return revokedNs <= atNs;
  }

  /** Whether this member waits for another one. */
  boolean waits(WorkerId member, long atNs) {
    return endedBy(atNs) && !member.equals(culprit);
  }

  /** How many synchronisation points each rank has passed. */
  List<Long> arrivals(long atNs) {
    if (!endedBy(atNs)) {
      return Collections.nCopies(worldSize(), committed(atNs));
    }
    if (lastArrivals == null) { // asked again and again, until the group is revoked
      long last = committed(atNs);
      lastArrivals = new ArrayList<>(Collections.nCopies(worldSize(), last + 1));
      if (culpritRank >= 0) {
        lastArrivals.set(culpritRank, last);
      }
      if (separated) {
        Collections.fill(lastArrivals, UNKNOWN);
      }
    }
    return lastArrivals;
  }
}
