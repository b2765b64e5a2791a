package dev.muster.master.job.fleet;

import dev.muster.protocol.Group;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;

/** Tells the agents of a fleet what to do; what is sent to one without a link is lost. */
public final class AgentCommands {
  private final Fleet fleet;

  /** To the nodes of this fleet. */
  public AgentCommands(Fleet fleet) {
    this.fleet = fleet;
  }

  /** To one node. */
  public void send(NodeId node, ToAgent order, Effects<?> fx) {
    send(fleet.node(node), order, fx);
  }

  /** Sends a command to a node that the caller has already looked up. */
  public void send(Node node, ToAgent order, Effects<?> fx) {
    fx.send(node.peer, order);
    if (repeatable(order) && fx.buggified(Buggify.ORDER_TWICE, node.hash)) {
      fx.send(node.peer, order);
    }
  }

  /** To every node of a group. */
  public void send(Group group, ToAgent order, Effects<?> fx) {
    group.nodes().forEach(node -> send(node, order, fx));
  }

  /** To all that can be reached. */
  public void sendAll(ToAgent order, Effects<?> fx) {
    for (var node : fleet.nodes()) {
      if (node.usable()) {
        send(node, order, fx);
      }
    }
  }

  /** A welcome and a lease each answer one message. */
  private static boolean repeatable(ToAgent order) {
    return !(order instanceof ToAgent.Welcome || order instanceof ToAgent.Lease);
  }
}
