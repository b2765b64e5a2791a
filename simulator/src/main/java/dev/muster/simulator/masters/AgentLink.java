package dev.muster.simulator.masters;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.simulator.World;
import dev.muster.simulator.cluster.SimulatedNode;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.link.Backoff;
import dev.muster.worker.link.LinkClient;
import dev.muster.worker.link.LinkLimits;
import dev.muster.worker.link.SeveralMasters;

/**
 * An agent's end of its link: connects to one master after the other until one leads, as in
 * production, where {@link SeveralMasters} says whom to ask next and {@link Backoff} when. One for
 * each life of an agent.
 */
final class AgentLink {
  private static final long PROOF_NS = 3_000_000; // both ends show who they are
  private static final long REFUSED_NS = 200_000;
  private static final long UNREACHED_NS = 2_000_000_000; // connect timeout
  private static final long DOUBT_NS = LinkLimits.OF_SEVERAL.doubt().toNanos();
  private static final long SILENCE_NS = LinkClient.PATIENCE * DOUBT_NS;
  private static final long HANDSHAKE_NS = LinkClient.HANDSHAKE_PATIENCE * DOUBT_NS;
  private static final long KNOCKS_NS = 200_000_000; // timeout of unanswered probes

  private final World world;
  private final SharedMasters masters;
  private final SimulatedNode node;
  private final long life;
  private final SeveralMasters address;
  private final Backoff backoff;
  private int failures;
  private Connection connection; // null: none, or not proved yet
  private long attempt;
  private long heardNs;
  private boolean leads; // it has given orders

  AgentLink(World world, SharedMasters masters, SimulatedNode node) {
    this.world = world;
    this.masters = masters;
    this.node = node;
    this.life = node.incarnation();
    this.address = new SeveralMasters(masters.addresses());
    this.backoff = Backoff.quick(world.seed(), node.index());
  }

  SimulatedNode node() {
    return node;
  }

  /** Null: there is none. */
  Connection connection() {
    return connection;
  }

  private boolean lives() {
    return node.up() && node.incarnation() == life;
  }

  // ---- connecting

  void connect() {
    if (!lives()) {
      return;
    }
    long number = ++attempt;
    var machine = masters.at(address.get().orElseThrow());
    if (!machine.reached(node.peer())) {
      retry(number, UNREACHED_NS);
    } else if (machine.process() == null) {
      retry(number, REFUSED_NS);
    } else {
      var process = machine.process();
      world.after(
          PROOF_NS,
          () -> process.run(() -> world.after(REFUSED_NS, () -> proved(number, process))));
      retry(number, HANDSHAKE_NS);
    }
  }

  /** Unless that attempt was successful before. */
  private void retry(long number, long afterNs) {
    world.after(
        afterNs,
        () -> {
          if (number == attempt && connection == null) {
            attempt++;
            again();
          }
        });
  }

  private void again() {
    world.after(backoff.after(failures++).toNanos(), this::connect);
  }

  private void proved(long number, MasterProcess process) {
    if (number != attempt || !lives() || !process.machine().reached(node.peer())) {
      return;
    }
    var place = process.machine().place();
    connection =
        new Connection(
            this,
            process,
            new SimulatedStream(
                world, () -> masters.network().passes(node.peer(), place), this::said),
            new SimulatedStream(
                world, () -> masters.network().passes(place, node.peer()), this::heard));
    address.reached();
    failures = 0;
    heardNs = world.nowNs();
    watch(connection);
    node.linked();
  }

  // ---- while it is connected

  /** A message has come to the end of the way between both hosts. */
  void arrived(boolean up, Message message) {
    if (connection != null) {
      long lateNs = masters.lateNs(connection.server().machine());
      (up ? connection.up() : connection.down()).add(message, lateNs);
    }
  }

  private void said(Message message) {
    connection.server().received(connection, (ToMaster) message);
  }

  private void heard(Message message) {
    if (!lives()) {
      return; // it was on its way
    }
    heardNs = world.nowNs();
    if (message instanceof ToAgent.Elsewhere(var leader)) {
      if (address.asked(leader)) {
        node.tell(new AgentEvent.LinkDown("the master leads now: address=" + leader));
        node.linked();
      } else if (address.named(leader)) {
        leads = false;
        close("another master leads: address=" + leader);
      }
    } else {
      leads = true;
      masters.ordered(node, connection.server(), (ToAgent) message);
      world.hand(PeerId.MASTER, node.peer(), message);
    }
  }

  /** Closes the link once the agent has received nothing on it for too long. */
  private void watch(Connection of) {
    long doubtNs = heardNs + DOUBT_NS - world.nowNs();
    world.after(
        doubtNs > 0 ? doubtNs : DOUBT_NS,
        () -> {
          if (connection == of && lives()) {
            if (heardNs + SILENCE_NS <= world.nowNs()) {
              close("nothing received");
            } else if (heardNs + DOUBT_NS <= world.nowNs()
                && !of.server().machine().reached(node.peer())) {
              world.after(KNOCKS_NS, () -> gone(of, world.nowNs() - KNOCKS_NS));
            } else {
              watch(of);
            }
          }
        });
  }

  private void gone(Connection of, long askedNs) {
    if (connection == of && lives()) {
      if (heardNs < askedNs) {
        close("the master's host does not answer");
      } else {
        watch(of);
      }
    }
  }

  /** This end goes; the other one hears of it if anything passes. */
  void close(String reason) {
    var former = connection;
    if (former != null) {
      broken(reason);
      masters.closed(former, reason);
    }
  }

  /** The other end has gone. */
  void broken(String reason) {
    if (leads) {
      address.lost();
    }
    leads = false;
    connection.close();
    connection = null;
    attempt++;
    world.relink(node.peer());
    if (lives()) {
      node.tell(new AgentEvent.LinkDown(reason));
      again();
    }
  }

  /** Drops the link of a host that died, without notifying the master. */
  void vanish() {
    if (connection != null) {
      connection.close();
      connection = null;
      world.relink(node.peer());
    }
    attempt++;
  }
}
