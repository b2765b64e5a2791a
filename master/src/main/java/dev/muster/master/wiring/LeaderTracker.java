package dev.muster.master.wiring;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.raft.SharedLog;
import dev.muster.worker.link.LinkHandler;
import dev.muster.worker.link.NodeLinks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks which master leads the masters' log. It runs the job's core while this master leads, and
 * otherwise sends agents to the leader. Thread-safe.
 */
public final class LeaderTracker implements SharedLog.Listener, LinkHandler {
  private static final Logger LOG = LoggerFactory.getLogger(LeaderTracker.class);

  /** Starts the job's core. */
  public interface Cores {
    /**
     * Starts the core for a term in which this master leads, and replays the log into it.
     *
     * @throws IOException this run cannot begin here (definite)
     */
    LeaderInbox.Place start(SharedLog.Term term) throws IOException;
  }

  private final String own;
  private final Executor changes;
  private final Cores cores;
  private final Consumer<Throwable> hopeless;
  private final Consumer<Throwable> fatal;

  private final TreeSet<NodeId> linked = new TreeSet<>();
  private final List<Runnable> waiting = new ArrayList<>(); // until a leader is known
  private volatile NodeLinks server; // null until the server is set
  private volatile Consumer<byte[]> notes = _ -> {};
  private LeaderInbox leading; // null: another master leads, or none
  private LeaderInbox awaiting; // the inbox of a sole master, until that master leads
  private String leader = ""; // empty: not known

  /**
   * Creates a tracker that knows no leader yet.
   *
   * @param own address of this master
   * @param changes runs the changes of leader one after the other; a start of the core may take
   *     long
   * @param hopeless notified of why this master cannot continue
   * @param fatal notified of a broken invariant; must end the process
   */
  public LeaderTracker(
      String own,
      Executor changes,
      Cores cores,
      Consumer<Throwable> hopeless,
      Consumer<Throwable> fatal) {
    this.own = own;
    this.changes = changes;
    this.cores = cores;
    this.hopeless = hopeless;
    this.fatal = fatal;
  }

  /** Sets the links to the agents. Call before the log is opened. */
  public void serves(NodeLinks by) {
    server = by;
  }

  /** Sets the receiver of the value replicated with the journal. Call before the log is opened. */
  void notes(Consumer<byte[]> to) {
    notes = to;
  }

  /**
   * Says that no other master can lead, so agents and operators need not wait for the first term.
   * Call before agents can connect.
   */
  synchronized void hasNoRivals() {
    awaiting = new LeaderInbox();
  }

  // ---- calls from the log

  @Override
  public void leads(SharedLog.Term term) {
    changes.execute(() -> lead(term));
  }

  @Override
  public void follows(String other) {
    changes.execute(() -> follow(other));
  }

  @Override
  public void noted(byte[] note) {
    changes.execute(() -> notes.accept(note));
  }

  @Override
  public void failed(String reason) {
    hopeless.accept(new IllegalStateException(reason));
  }

  @Override
  public void replaced(String reason) {
    hopeless.accept(new SupersededException(reason));
  }

  private void lead(SharedLog.Term term) {
    follow("");
    LeaderInbox next;
    List<NodeId> before = List.of(); // agents that link later reach the core
    synchronized (this) {
      next = awaiting;
      awaiting = null;
      if (next == null) {
        LOG.info("this master leads: term={} entries={}", term.number(), term.entries().size());
        next = new LeaderInbox();
        before = List.copyOf(linked);
      }
      leading = next;
      leader = own;
    }
    try {
      next.start(cores.start(term));
    } catch (IOException inUse) {
      hopeless.accept(inUse);
      return;
    } catch (RuntimeException broken) {
      fatal.accept(broken);
      return;
    }
    known(before, own);
  }

  private void follow(String other) {
    LeaderInbox former;
    synchronized (this) {
      former = leading;
      leading = null;
    }
    if (former != null) {
      LOG.warn("this master is no longer the leader: leader={}", other);
      former.end();
    }
    List<NodeId> nodes;
    synchronized (this) {
      leader = other;
      nodes = List.copyOf(linked);
    }
    if (!other.isEmpty()) {
      known(nodes, other);
    }
  }

  /** Sends to the new leader the agents that wait here, or had their commands from here. */
  private void known(List<NodeId> nodes, String to) {
    server.announce(to);
    nodes.forEach(node -> order(node, new ToAgent.Elsewhere(to)));
    List<Runnable> waited;
    synchronized (this) {
      waited = List.copyOf(waiting);
      waiting.clear();
    }
    waited.forEach(Runnable::run);
  }

  // ---- calls from the other parts of this master

  /** Returns the core's inbox while this master leads, and otherwise null. */
  synchronized LeaderInbox leading() {
    return leading == null ? awaiting : leading;
  }

  /** Whether this master leads. */
  boolean here() {
    return leading() != null;
  }

  /** Returns the leader's address; empty if it is not known. */
  public synchronized String leader() {
    return leader;
  }

  /** Runs the task once a leader is known, which may be now. */
  void whenKnown(Runnable task) {
    synchronized (this) {
      if (leader.isEmpty()) {
        waiting.add(task);
        return;
      }
    }
    task.run();
  }

  /** Passes an event to the core; the event is dropped unless this master leads. */
  public void tellCore(JobEvent event) {
    var inbox = leading();
    if (inbox != null) {
      inbox.tell(event);
    }
  }

  /** Disconnects the agents, so that they look for a master that knows the leader. */
  public void sendAway() {
    List<NodeId> nodes;
    synchronized (this) {
      nodes = List.copyOf(linked);
    }
    nodes.forEach(node -> server.disconnect(node, "this master knows of no leader"));
  }

  /** Shows the agents that wait here that this master is alive, and names any leader to them. */
  public void sayWhoLeads() {
    List<NodeId> nodes;
    String leaderAddress;
    synchronized (this) {
      nodes = leading == null ? List.copyOf(linked) : List.of();
      leaderAddress = leader;
    }
    server.announce(leaderAddress);
    nodes.forEach(node -> order(node, new ToAgent.Elsewhere(leaderAddress)));
  }

  /** Sends a command, which is dropped unless the node's agent is linked to this master. */
  void order(NodeId node, ToAgent order) {
    server.send(PeerId.agent(node), order);
  }

  // ---- messages of agents

  @Override
  public void received(NodeId node, ToMaster message) {
    String other = "";
    LeaderInbox inbox;
    synchronized (this) {
      inbox = leading();
      if (message instanceof ToMaster.Register) {
        linked.add(node);
        other = leader;
      }
    }
    if (inbox != null) {
      inbox.received(node, message);
    } else if (!other.isEmpty()) { // otherwise the agent waits until a leader is known
      order(node, new ToAgent.Elsewhere(other));
    }
  }

  @Override
  public void disconnected(NodeId node, String reason) {
    LeaderInbox inbox;
    synchronized (this) {
      linked.remove(node);
      inbox = leading();
    }
    if (inbox != null) {
      inbox.lost(node, reason);
    }
  }

  /** Stops the job's core, if this master leads. */
  public void end() {
    var inbox = leading();
    if (inbox != null) {
      inbox.end();
    }
  }
}
