package dev.muster.worker.agent;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;

/**
 * Keeps this node's notice to leave, and repeats it to each master until the node is released. The
 * timer {@code LEAVE} ends the agent if no master releases the node.
 */
final class NoticeDuty {
  private final NodeId node;
  private final MasterLink link;
  private String reason; // null without a notice
  private long deadlineNs;
  private boolean bySignal;

  NoticeDuty(NodeId node, MasterLink link) {
    this.node = node;
    this.link = link;
  }

  boolean given() {
    return reason != null;
  }

  /** Whether the notice came as a signal, which may have reached this node's ranks too. */
  boolean bySignal() {
    return bySignal;
  }

  /** Takes a notice, once a master has welcomed this agent. The earliest deadline counts. */
  void take(AgentEvent.StopRequested notice, Effects<AgentEvent> fx) {
    bySignal |= notice.withinNs() == ToMaster.Leaving.AS_A_STOP;
    long withinNs =
        notice.withinNs() == ToMaster.Leaving.AS_A_STOP
            ? link.terms().job().stopWithinNs()
            : notice.withinNs();
    if (!given() || fx.nowNs() + withinNs - deadlineNs < 0) {
      reason = notice.reason();
      deadlineNs = fx.nowNs() + withinNs;
    }
    if (link.welcomed()) {
      repeat(fx);
    } else {
      giveUpIn(Agent.LEAVE_NS, fx); // enough for the election of another leader
    }
  }

  /** Tells the master of the notice, if there is one. */
  void repeat(Effects<AgentEvent> fx) {
    if (given()) {
      long leftNs = Math.max(1, deadlineNs - fx.nowNs());
      link.tell(new ToMaster.Leaving(node, reason, leftNs), fx);
      giveUpIn(leftNs + Agent.LEAVE_NS, fx);
    }
  }

  private static void giveUpIn(long ns, Effects<AgentEvent> fx) {
    var due = new AgentEvent.Due(AgentEvent.Timer.LEAVE);
    fx.timer(due.key(), ns, due);
  }
}
