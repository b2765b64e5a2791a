package dev.muster.simulator.masters;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.Result;
import dev.muster.raft.SharedLog;
import dev.muster.simulator.LinkQuality;
import dev.muster.simulator.World;
import dev.muster.simulator.cluster.Cluster;
import dev.muster.simulator.cluster.Masters;
import dev.muster.simulator.cluster.SimulatedNode;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Masters with a replicated log: the leader runs the job's core, and followers redirect agents. The
 * log, the job, the choice of a leader and the agents' search for it are the real code; the network
 * between the masters, their disks and clocks are simulated.
 */
public final class SharedMasters implements Masters {
  private static final long RETRANSMIT_NS = 200_000_000;
  private static final int PORT = 7400;

  private final World world;
  private final Cluster cluster;
  private final MasterPlacement places;
  private final Consumer<String> violations;
  private final Network network;
  private final List<String> addresses;
  private final List<MasterMachine> machines;
  private final TreeMap<PeerId, AgentLink> links = new TreeMap<>();
  private LeaderJob leading; // the newest leader's job; null: no leader
  private Result result; // null while the job runs

  /** Made by {@link Masters.Way}. */
  public SharedMasters(
      World world, Cluster cluster, MasterPlacement places, Consumer<String> violations) {
    this.world = world;
    this.cluster = cluster;
    this.places = places;
    this.violations = violations;
    this.network = new Network(world);
    this.addresses =
        IntStream.range(0, places.masters())
            .mapToObj(i -> "10.0.0.%d:%d".formatted(i + 1, PORT))
            .toList();
    this.machines =
        IntStream.range(0, places.masters())
            .mapToObj(i -> new MasterMachine(world, this, i, addresses.get(i), place(i)))
            .toList();
    world.ends(this::arrived);
  }

  private PeerId place(int index) {
    return places.onNodes() ? PeerId.agent(new NodeId("n" + index)) : new PeerId("host-" + index);
  }

  // ---- the masters' surroundings

  Cluster cluster() {
    return cluster;
  }

  Network network() {
    return network;
  }

  List<String> addresses() {
    return addresses;
  }

  MasterMachine at(InetSocketAddress address) {
    return machines.get(addresses.indexOf(address.getHostString() + ":" + address.getPort()));
  }

  NodeId node(PeerId agent) {
    return links.get(agent).node().id();
  }

  long lateNs(MasterMachine machine) {
    return world.lateNs(machine.place());
  }

  @Override
  public void start() {
    machines.forEach(MasterMachine::boot);
  }

  // ---- messages

  private void arrived(PeerId from, PeerId to, Message message) {
    boolean up = to.equals(PeerId.MASTER);
    links.get(up ? from : to).arrived(up, message);
  }

  /** Carries a message from one master to another; it is lost if the network is cut. */
  void carry(MasterMachine from, String to, byte[] message) {
    var target = machines.get(addresses.indexOf(to));
    if (network.passes(from.place(), target.place())) {
      world.after(
          world.wayNs(from.place(), target.place()),
          () -> {
            if (target.process() != null && network.passes(from.place(), target.place())) {
              target.process().heard(message);
            }
          });
    }
  }

  /** An agent has closed its link; the master learns of that once the network lets packets pass. */
  void closed(Connection link, String reason) {
    world.after(
        RETRANSMIT_NS,
        () -> {
          if (network.passes(link.client().node().peer(), link.server().machine().place())) {
            link.server().closed(link, reason);
          } else if (link.server().machine().process() == link.server()) {
            closed(link, reason);
          }
        });
  }

  private void passesAgain() {
    world.after(
        RETRANSMIT_NS,
        () ->
            links.values().stream()
                .map(AgentLink::connection)
                .filter(link -> link != null)
                .toList()
                .forEach(Connection::flush));
  }

  @Override
  public void connect(SimulatedNode node) {
    var former = links.get(node.peer());
    if (former != null) {
      former.vanish();
    }
    var link = new AgentLink(world, this, node);
    links.put(node.peer(), link);
    link.connect();
  }

  @Override
  public void lost(NodeId node, String reason) {
    links.get(PeerId.agent(node)).close(reason);
  }

  @Override
  public void reconnect(SimulatedNode node) {
    passesAgain();
  }

  // ---- reports to the oracles

  void leads(MasterMachine machine, SharedLog.Term term) {
    cluster.listener().leads(world.nowNs(), machine.index(), term.number(), term.entries());
  }

  void counts(long term, byte[] entry, boolean begins) {
    cluster.listener().journalled(world.nowNs(), term, entry, begins);
  }

  void sends(long term) {
    cluster.listener().orders(world.nowNs(), term);
  }

  void ordered(SimulatedNode node, MasterProcess by, ToAgent order) {
    cluster.listener().ordered(world.nowNs(), node.index(), by.job().term(), order);
  }

  void violated(String text) {
    violations.accept(text);
  }

  void broken(Throwable cause) {
    violations.accept("a master cannot go on: " + cause);
  }

  void started(LeaderJob job) {
    if (leading != null) {
      cluster.listener().master(world.nowNs(), false);
    }
    leading = job;
    cluster.listener().master(world.nowNs(), true);
  }

  void ended(LeaderJob job) {
    if (leading == job) {
      leading = null;
      cluster.listener().master(world.nowNs(), false);
    }
  }

  void finished(Result of) {
    if (result == null) {
      result = of;
      cluster.listener().finished(world.nowNs(), of);
    }
  }

  @Override
  public Result result() {
    return result;
  }

  @Override
  public boolean up() {
    return leading != null;
  }

  @Override
  public boolean answers() {
    return up() && !leading.host().paused();
  }

  @Override
  public void inside(Consumer<Effects<JobEvent>> what) {
    leading.host().inside(what);
  }

  @Override
  public boolean ask(JobEvent request) {
    if (!answers() || result != null) {
      return false;
    }
    leading.host().on(request);
    return true;
  }

  // ---- faults

  private MasterMachine pick(int which) {
    int first = leading == null ? 0 : leading.machine().index();
    return machines.get((int) Math.floorMod((long) first + which, (long) machines.size()));
  }

  @Override
  public boolean kill(int which, long forNs) {
    var machine = pick(which);
    boolean was = machine.process() != null;
    machine.end(false, forNs);
    return was;
  }

  @Override
  public boolean killWhileWriting(int which, long forNs) {
    var process = pick(which).process();
    if (process != null) {
      process.killWriting(which, forNs);
    }
    return process != null;
  }

  @Override
  public boolean pause(int which, long forNs) {
    var process = pick(which).process();
    if (process == null || process.paused()) {
      return false;
    }
    process.pause();
    world.after(forNs, process::resume);
    return true;
  }

  @Override
  public boolean slowJournal(int which, double factor, long forNs) {
    var process = pick(which).process();
    if (process == null) {
      return false;
    }
    process.slowDisk(factor);
    world.after(forNs, () -> process.slowDisk(1));
    return true;
  }

  /** At most one master lacks its log at a time, since a majority's entries must survive. */
  @Override
  public boolean losePower(int which, boolean diskToo, long forNs) {
    var machine = pick(which);
    if (machine.process() == null
        || diskToo && (machines.size() == 1 || machines.stream().anyMatch(m -> !m.whole()))) {
      return false;
    }
    if (places.onNodes()) {
      cluster.machines().down(machine.index(), forNs);
    }
    machine.end(true, forNs);
    if (diskToo) {
      machine.loseDisk(machines.stream().mapToLong(MasterMachine::newest).max().orElse(0));
    }
    return true;
  }

  @Override
  public void hostDown(SimulatedNode node, long forNs) {
    if (places.onNodes() && node.index() < machines.size()) {
      machines.get(node.index()).end(true, forNs);
    }
  }

  @Override
  public boolean cut(int which, World.Direction direction, long forNs) {
    var machine = pick(which);
    if (places.onNodes()) {
      return cluster.links().cut(machine.index(), direction, forNs);
    }
    if (world.isCut(machine.place())) {
      return false;
    }
    world.cut(machine.place(), direction);
    world.after(
        forNs,
        () -> {
          world.heal(machine.place());
          passesAgain();
        });
    return true;
  }

  @Override
  public boolean cutPair(int which, boolean oneWay, long forNs) {
    var one = pick(which);
    var other = machines.get((one.index() + 1) % machines.size());
    return block(one.place(), other.place(), oneWay, forNs);
  }

  @Override
  public boolean cutFrom(SimulatedNode node, int which, long forNs) {
    return block(node.peer(), pick(which).place(), false, forNs);
  }

  private boolean block(PeerId from, PeerId to, boolean oneWay, long forNs) {
    if (from.equals(to)) {
      return false;
    }
    network.block(from, to);
    if (!oneWay) {
      network.block(to, from);
    }
    world.after(
        forNs,
        () -> {
          network.unblock(from, to);
          if (!oneWay) {
            network.unblock(to, from);
          }
          passesAgain();
        });
    return true;
  }

  @Override
  public boolean impair(int which, LinkQuality quality, long forNs) {
    var place = pick(which).place();
    world.impair(place, quality);
    world.after(forNs, () -> world.impair(place, LinkQuality.GOOD));
    return true;
  }
}
