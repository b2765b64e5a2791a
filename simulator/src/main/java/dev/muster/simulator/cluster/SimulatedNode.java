package dev.muster.simulator.cluster;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.simulator.Host;
import dev.muster.simulator.World;
import dev.muster.simulator.checkpoint.HostMemory;
import dev.muster.worker.agent.Agent;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.AgentSettings;
import dev.muster.worker.agent.Reading;
import java.util.List;
import java.util.function.Consumer;

/**
 * One host: the production agent core, and processes that cost time and can die. What it does by
 * itself while nothing happens to it may be skipped ({@link TimeSkipping}).
 */
public final class SimulatedNode {
  /** Until a look at the workers of a host is answered. */
  public static final long LOOK_NS = 50_000;

  private static final long ANSWER_NS = 200_000; // of another host's kernel
  private static final long NO_ANSWER_NS = 200_000_000; // until nobody waits for it any more
  private static final long CONNECT_NS = 1_000_000;
  private static final long RESTART_NS = 5_000_000_000L;
  private static final long RECONNECT_NS = 60_000_000_000L;

  private final World world;
  private final Cluster cluster;
  private final int index;
  private final NodeId id;
  private final PeerId peer;
  private final int slots;
  private final Processes processes;
  private final HostMemory memory = new HostMemory();
  private final Arrivals arrivals;
  private final Errands errands;
  private final Lease lease;
  private final TimeSkipping.OfNode calm;
  private Host<AgentEvent> agent; // null while the host is down
  private long incarnation;
  private double clockRate = 1;
  private boolean clockIsOff;
  private double speed = 1; // of its processors; below 1 the whole group waits for it
  private double startFactor = 1;
  private boolean refusesLaunch;
  private boolean leaving;
  private boolean dark; // without power

  SimulatedNode(World world, Cluster cluster, int index, int slots) {
    this.world = world;
    this.cluster = cluster;
    this.index = index;
    this.id = new NodeId("n" + index);
    this.peer = PeerId.agent(id);
    this.slots = slots;
    this.processes = new Processes(this, index, cluster);
    this.arrivals = new Arrivals(this, memory);
    this.errands = new Errands(this, cluster, memory, arrivals);
    this.lease = new Lease(world, this, cluster.listener());
    this.calm = cluster.calm().of(this);
  }

  public NodeId id() {
    return id;
  }

  public int index() {
    return index;
  }

  public PeerId peer() {
    return peer;
  }

  public boolean up() {
    return agent != null;
  }

  /** Its workers. Call it anew after every event: all of it has happened to them now. */
  Processes processes() {
    calm.settle();
    return processes;
  }

  /** Its workers without what happened since its agent was played last. */
  public Processes workersAsPlayed() {
    return processes;
  }

  /** What it does by itself, and whether that can be skipped. */
  TimeSkipping.OfNode calm() {
    return calm;
  }

  // ---- life of the host

  void boot() {
    if (up()) {
      return;
    }
    incarnation++;
    dark = false;
    cluster.listener().hostUp(world.nowNs(), index);
    leaving = false;
    agent =
        cluster.hosts().host(peer, calm.agent(new Agent(settings())), this::inbound, this::perform);
    agent.heard(note -> {}); // operators read those of the master
    world.add(agent);
    clockIsOff = clockRate != 1;
    agent.clock(0, clockRate);
    tell(new AgentEvent.Started());
    connect();
  }

  private AgentSettings settings() {
    boolean saves = cluster.saving().on();
    return new AgentSettings(
        id,
        incarnation,
        id.name(),
        slots,
        RECONNECT_NS,
        id + ":1",
        saves ? cluster.domains(index) : List.of(),
        id.name(),
        saves ? id.name() + ":2" : "",
        NodeLine.NONE);
  }

  /** The host is gone, and what was in its memory. */
  void down() {
    dark = true;
    memory.clear();
    cluster.groups().hostLost(this);
    endAgent();
  }

  /** Its processes are gone with it. */
  void endAgent() {
    if (up()) {
      calm.disturb();
      processes.vanishAll();
      errands.drop();
      arrivals.drop();
      memory.unpinAll();
      cluster.listener().hostDown(world.nowNs(), index);
      world.remove(peer);
      agent = null;
    }
  }

  /** Also when it is up. */
  void reboot() {
    down();
    boot();
  }

  /** Whether its agent has been asked to leave. */
  public boolean leaving() {
    return leaving;
  }

  /** Its members leave a group that ended where they meet, which the agent did not know. */
  void leave(SimulatedGroup group) {
    if (up()) {
      processes().leave(group);
    }
  }

  /** As the agent after a SIGTERM: it tells the master and ends in good order. */
  void leave(String reason) {
    if (up()) {
      calm.disturb();
      leaving = true;
      tell(new AgentEvent.StopRequested(reason, ToMaster.Leaving.AS_A_STOP));
    }
  }

  /** The host's clock; the rate outlives a reboot. */
  void clock(long stepNs, double rate) {
    clockRate = rate;
    if (up()) {
      calm.disturb();
      clockIsOff = true;
      agent.clock(stepNs, rate);
    }
  }

  long clockNs() {
    return agent.clockNs();
  }

  /** Whether nothing is wrong with it: it is up, reachable, not paused, and its clock is right. */
  public boolean isWell() {
    return up()
        && cluster.groups().network().whole()
        && !agent.paused()
        && !clockIsOff
        && world.isGood(peer);
  }

  /** How long it takes until its clock reads that. */
  long untilNs(long readNs) {
    return agent.untilNs(readNs);
  }

  double speed() {
    return speed;
  }

  void speed(double next) {
    speed = next;
  }

  double startFactor() {
    return startFactor;
  }

  void startFactor(double factor) {
    startFactor = factor;
  }

  boolean refusesLaunch() {
    return refusesLaunch;
  }

  void refuseLaunch(boolean refuses) {
    refusesLaunch = refuses;
  }

  void connect() {
    cluster.master().connect(this);
  }

  /** Its agent has a new link. */
  public void linked() {
    calm.settle();
    world.relink(peer);
    tell(new AgentEvent.LinkUp());
  }

  void disconnect(String reason) {
    later(
        CONNECT_NS,
        () -> {
          calm.disturb();
          tell(new AgentEvent.LinkDown(reason));
        });
  }

  void pause() {
    if (up()) {
      calm.disturb();
      agent.pause();
    }
  }

  void resume() {
    if (up()) {
      agent.resume();
    }
  }

  // ---- snapshots

  HostMemory memory() {
    return memory;
  }

  Arrivals arrivals() {
    return arrivals;
  }

  /** Grows with each life of its agent. */
  public long incarnation() {
    return incarnation;
  }

  /** Whether its agent answers other agents: it needs the master's network and that of ranks. */
  boolean reachable() {
    return up() && !agent.paused() && !world.isCut(peer) && !cluster.groups().network().isCut(this);
  }

  /** Whether ranks and agents of this one and of the other can connect to each other. */
  boolean connects(SimulatedNode other) {
    var network = cluster.groups().network();
    return network.connects(this, other) && network.connects(other, this);
  }

  /** What is in its memory, as the agent tells the master. */
  List<ToMaster.Snapshot> census() {
    var census = memory.census();
    if (cluster.saving().on()) {
      cluster.listener().counted(world.nowNs(), index, census);
    }
    return census;
  }

  // ---- what the agent hears and does

  private AgentEvent inbound(PeerId from, Message message) {
    if (message instanceof ToAgent.Form form && form.meeting() == null) {
      cluster.groups().opened(form);
    } else if (message instanceof ToAgent.Lease) {
      calm.leased();
    }
    return new AgentEvent.Ordered((ToAgent) message);
  }

  /**
   * Does something with the effects of its agent, which is up, whether or not that is paused; done
   * when this returns.
   */
  public void inside(Consumer<Effects<AgentEvent>> what) {
    agent.inside(what);
  }

  /** Its agent, which is up, hears of something now. */
  public void tell(AgentEvent event) {
    agent.on(event);
  }

  /** Nothing of a host that went down meanwhile. */
  public void later(long delayNs, Runnable action) {
    long of = incarnation;
    world.after(
        delayNs,
        () -> {
          if (up() && incarnation == of) {
            action.run();
          }
        });
  }

  /** Does what its agent asks for. */
  public void perform(Effects.Action action) {
    switch ((AgentAction) action) {
      case AgentAction.LaunchProcess launch -> {
        lease.check(launch);
        processes.launch(launch.worker(), launch.place());
      }
      case AgentAction.Signal(var worker, var kind, var _) -> processes.signal(worker, kind);
      case AgentAction.Tell(var worker, var message) -> {
        if (message instanceof ToWorker.Form) {
          lease.check(message);
        }
        processes.tell(worker, message);
      }
      case AgentAction.RevokeGroup revoke -> processes.revoke(revoke, world.nowNs());
      case AgentAction.RenewLease(var deadlineNs) -> lease.renew(deadlineNs);
      case AgentAction.Look look -> look(look, world.nowNs());
      case AgentAction.Knock(var number, var door) -> knock(number, door);
      case AgentAction.Exit exit -> world.after(0, () -> exited(exit));
      case AgentAction.OpenGroup _,
          AgentAction.CallRoll _,
          AgentAction.RemoveGroup _,
          AgentAction.ArmFaults _,
          AgentAction.OfferPrelude _,
          AgentAction.ReadGpuMemory _,
          AgentAction.CheckGpus _,
          AgentAction.ShowNote _,
          AgentAction.TimeGpus _,
          AgentAction.CloseStore _,
          AgentAction.CountWrites _,
          AgentAction.LookAtStore _ -> {}
      case AgentAction.OpenStore open ->
          later(LOOK_NS, () -> tell(new AgentEvent.StoreOpened(open.generation(), id + ":3", "")));
      case AgentAction.TryPeers trial ->
          cluster.groups().network().tried(this, trial, cluster::node);
      case AgentAction.TryNode trial ->
          SimulatedHealthCheck.play(this, cluster.node(trial.partner().node()), trial.trial());
      // No simulated stop is cut short, so the simulator treats this write as one that is too slow.
      case AgentAction.StoreFallback _, AgentAction.AbandonFallback _ -> {}
      case AgentAction.HoldSnapshots held -> memory().hold(held);
      case AgentAction.Persist _,
          AgentAction.Salvage _,
          AgentAction.CommitCheckpoint _,
          AgentAction.ListCheckpoints _,
          AgentAction.ListStates _,
          AgentAction.SweepSnapshots _,
          AgentAction.Push _,
          AgentAction.FetchSnapshots _,
          AgentAction.SweepCopies _ ->
          errands.perform((AgentAction) action);
    }
  }

  /** A kernel answers whatever the agent there does. */
  private void knock(long number, String door) {
    var host = cluster.node(new NodeId(door.substring(0, door.indexOf(':'))));
    later(
        knocks(host) ? ANSWER_NS : NO_ANSWER_NS,
        () -> tell(new AgentEvent.Knocked(number, knocks(host))));
  }

  private boolean knocks(SimulatedNode at) {
    return isOnNetwork() && at.isOnNetwork();
  }

  private boolean isOnNetwork() {
    return !dark && !world.isCut(peer) && !cluster.groups().network().isCut(this);
  }

  /**
   * An agent that ends in order takes its snapshots along, unless nobody else has them. One that
   * gives up is started again, as every service manager does.
   */
  private void exited(AgentAction.Exit exit) {
    if (exit.keepsStates()) {
      endAgent();
    } else {
      down();
      dark = false; // only the agent is gone
    }
    if (exit.code() != 0 && exit.outcome() == null) {
      world.after(RESTART_NS, this::boot);
    }
  }

  /** Its agent was, or would have been, asked to look at its workers then. */
  public void look(AgentAction.Look look, long askedNs) {
    later(
        askedNs + LOOK_NS - world.nowNs(),
        () -> {
          if (look.purpose() == Reading.Purpose.REGISTER) {
            processes.tell(world.nowNs());
          }
          tell(processes.looked(look, world.nowNs()));
        });
  }

  /** From now on its workers end with their lease, unless they hear of a newer one. */
  public void endWithLease() {
    lease.enforce();
  }

  /** The order to end this group has reached all its members here, and nothing else happened. */
  public void revoked(SimulatedGroup group) {
    group.revoke(world.nowNs());
    cluster.listener().revoked(world.nowNs(), index, group.generation());
  }

  /** A member stops stepping without ending. */
  void hang(SimulatedWorker process) {
    calm.watch(0);
    processes.hang(process);
  }
}
