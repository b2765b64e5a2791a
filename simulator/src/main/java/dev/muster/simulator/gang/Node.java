package dev.muster.simulator.gang;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.CounterRandom;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.Message;
import dev.muster.simulator.World;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangMessage;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.Consumer;

/**
 * An actor with a thread of its own: it handles one message after the other, and each takes time to
 * receive and to send.
 */
final class Node<E extends GangMessage> {
  private final World world;
  private final PeerId id;
  private final Core<E> core;
  private final GangDrill.Costs costs;
  private final Network network;
  private final Consumer<GangAction> shell;
  private final Effects<E> effects = new Performed();
  private final Queue<E> mailbox = new ArrayDeque<>();
  private boolean working;
  private boolean dead;
  private long busyUntilNs;

  /** Takes a message that has left its sender. */
  @FunctionalInterface
  interface Network {
    void carry(PeerId from, PeerId to, GangMessage message, long leftNs);
  }

  /**
   * One actor.
   *
   * @param shell does what the core asks for besides sending
   */
  Node(
      World world,
      PeerId id,
      Core<E> core,
      GangDrill.Costs costs,
      Network network,
      Consumer<GangAction> shell) {
    this.world = world;
    this.id = id;
    this.core = core;
    this.costs = costs;
    this.network = network;
    this.shell = shell;
  }

  /** From another node. */
  void receive(E message) {
    mailbox.add(message);
    if (!working) {
      next();
    }
  }

  /** From its own shell: takes no time worth counting. */
  void local(E event) {
    if (!dead) {
      core.on(event, effects);
    }
  }

  /** Marks the node as dead, so that it sends no more messages. */
  void die() {
    dead = true;
  }

  private void next() {
    var message = mailbox.poll();
    if (message == null) {
      return;
    }
    working = true;
    busyUntilNs = Math.max(busyUntilNs, world.nowNs()) + costs.receiveNs();
    world.after(
        busyUntilNs - world.nowNs(),
        () -> {
          local(message);
          working = false;
          next();
        });
  }

  /** These cores only ever perform. */
  private final class Performed implements Effects<E> {
    @Override
    public void perform(Action action) {
      if (action instanceof GangAction.Tell(var to, var message)) {
        busyUntilNs = Math.max(busyUntilNs, world.nowNs()) + costs.sendNs();
        network.carry(id, to, message, busyUntilNs);
      } else {
        shell.accept((GangAction) action);
      }
    }

    @Override
    public long nowNs() {
      return world.nowNs();
    }

    @Override
    public long random(String stream, long entity, long index) {
      return CounterRandom.mix(world.seed(), stream, entity, index);
    }

    @Override
    public void send(PeerId to, Message message) {
      throw new UnsupportedOperationException("gangs send no " + message);
    }

    @Override
    public void timer(String key, long delayNs, E event) {
      throw new UnsupportedOperationException("gangs need no timer " + key);
    }

    @Override
    public void cancel(String key) {
      throw new UnsupportedOperationException("gangs need no timer " + key);
    }

    @Override
    public void persist(Object entry, E done) {
      throw new UnsupportedOperationException("gangs keep no journal for " + entry);
    }

    @Override
    public void note(Observation observation) {}
  }
}
