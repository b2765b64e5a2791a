package dev.muster.master.wiring;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Passes events to the job's core while its master leads. */
public final class LeaderInbox {
  /** The running core. */
  public interface Place {
    /** Passes an event to the core; events keep their order. */
    void tell(JobEvent event);

    /** Stops the job's core, which then makes no more decisions. */
    void end();
  }

  private final Inbox<JobEvent> inbox = new Inbox<>();
  private final Set<NodeId> registered = new HashSet<>();
  private final Set<NodeId> welcomed = new HashSet<>();
  private final Map<NodeId, List<Runnable>> waiting = new HashMap<>(); // for their node's welcome
  private Place place; // null until the core has started

  LeaderInbox() {}

  /** The core has had its first events. */
  void start(Place at) {
    place = at;
    inbox.open(at::tell);
  }

  /**
   * Passes an agent's message to the core. An agent that registered before this master led
   * registers again.
   */
  synchronized void received(NodeId node, ToMaster message) {
    if (message instanceof ToMaster.Register) {
      registered.add(node);
      welcomed.remove(node);
    }
    if (registered.contains(node)) {
      tell(new JobEvent.FromAgent(node, message));
      if (message instanceof ToMaster.Beat && welcomed.add(node) && waiting.containsKey(node)) {
        waiting.remove(node).forEach(Runnable::run);
      }
    }
  }

  /**
   * Runs a task once the node's agent obeys this master, which may be now. An agent refuses
   * commands before its welcome, and sends heartbeats only after it. The task must not block.
   */
  void whenWelcomed(NodeId node, Runnable task) {
    synchronized (this) {
      if (!welcomed.contains(node)) {
        waiting.computeIfAbsent(node, _ -> new ArrayList<>()).add(task);
        return;
      }
    }
    task.run(); // without this lock, which the links take while they hold their own
  }

  synchronized void lost(NodeId node, String reason) {
    welcomed.remove(node);
    if (registered.remove(node)) {
      tell(new JobEvent.LinkLost(node, reason));
    }
  }

  void tell(JobEvent event) {
    inbox.tell(event);
  }

  /** Closes the inbox and stops the job's core, if there is one. */
  void end() {
    inbox.close();
    if (place != null) {
      place.end();
    }
  }
}
