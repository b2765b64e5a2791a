package dev.muster.master.wiring;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.raft.SharedLog;
import dev.muster.worker.actor.Transport;
import java.util.ArrayDeque;
import java.util.Queue;

/**
 * Keeps a leader that may have been replaced from sending commands and leases. Commands wait until
 * a quorum has confirmed this leader again, for example after a stall; if another master leads by
 * then, the commands are never sent. Thread-safe.
 */
public final class LeaderFence implements Transport {
  private record Order(PeerId to, Message message) {}

  private final SharedLog.Term term;
  private final Transport agents;
  private final Queue<Order> held = new ArrayDeque<>();

  /** Sends to these agents. */
  public LeaderFence(SharedLog.Term term, Transport agents) {
    this.term = term;
    this.agents = agents;
  }

  @Override
  public synchronized void send(PeerId to, Message message) {
    if (held.isEmpty() && term.alone()) {
      agents.send(to, message);
    } else if (!(message instanceof ToAgent.Lease)) { // the next heartbeat asks for a lease
      held.add(new Order(to, message));
      if (held.size() == 1) {
        term.whenConfirmed(this::release);
      }
    }
  }

  private synchronized void release() {
    while (!held.isEmpty() && term.alone()) {
      var order = held.remove();
      agents.send(order.to(), order.message());
    }
    if (!held.isEmpty()) {
      term.whenConfirmed(this::release);
    }
  }
}
