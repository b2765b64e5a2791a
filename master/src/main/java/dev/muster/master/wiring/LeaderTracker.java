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
 * Follows who leads the masters' log: has the job's core while this master does, and sends agents
 * to the one that does otherwise. Any thread.
 */
public final class LeaderTracker implements SharedLog.Listener, LinkHandler {
  private static final Logger LOG = LoggerFactory.getLogger(LeaderTracker.class);

  /** Starts the job's core. */
  public interface Cores {
    /**
     * For a term in which this master leads: brings it to where the log ends.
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
  private volatile NodeLinks server; // null before there is one
  private volatile Consumer<byte[]> notes = _ -> {};
  private LeaderInbox leading; // null: another master leads, or none
  private LeaderInbox awaiting; // of a master without rivals, until it leads
  private String leader = ""; // empty: not known

  /**
   * Creates a tracker that knows no leader yet.
   *
   * @param own address of this master
   * @param changes runs them one after the other; a start of the core takes its time
   * @param hopeless told why this master cannot go on
   * @param fatal told of a broken invariant; must end the process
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

  /** Agents are reached by it. Call before the log is opened. */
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

  // ---- the log says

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
    List<NodeId> before = List.of(); // what others say from now on the core hears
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
    List<NodeId> all;
    synchronized (this) {
      leader = other;
      all = List.copyOf(linked);
    }
    if (!other.isEmpty()) {
      known(all, other);
    }
  }

  /** Sends agents there, who wait for it or had their orders from here. */
  private void known(List<NodeId> all, String to) {
    server.announce(to);
    all.forEach(node -> order(node, new ToAgent.Elsewhere(to)));
    List<Runnable> waited;
    synchronized (this) {
      waited = List.copyOf(waiting);
      waiting.clear();
    }
    waited.forEach(Runnable::run);
  }

  // ---- others ask

  /** The core while this master leads; null: it does not. */
  synchronized LeaderInbox leading() {
    return leading == null ? awaiting : leading;
  }

  /** Whether this master does. */
  boolean here() {
    return leading() != null;
  }

  /** Its address; empty: not known. */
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

  /** Lost unless this master leads. */
  public void tellCore(JobEvent event) {
    var now = leading();
    if (now != null) {
      now.tell(event);
    }
  }

  /** Agents look for a master that knows who leads. */
  public void sendAway() {
    List<NodeId> all;
    synchronized (this) {
      all = List.copyOf(linked);
    }
    all.forEach(node -> server.disconnect(node, "this master knows of no leader"));
  }

  /** To agents that wait here: this master lives, and they hear of another leader at once. */
  public void sayWhoLeads() {
    List<NodeId> all;
    String now;
    synchronized (this) {
      all = leading == null ? List.copyOf(linked) : List.of();
      now = leader;
    }
    server.announce(now);
    all.forEach(node -> order(node, new ToAgent.Elsewhere(now)));
  }

  /** Lost unless its agent is linked to this master. */
  void order(NodeId node, ToAgent order) {
    server.send(PeerId.agent(node), order);
  }

  // ---- agents say

  @Override
  public void received(NodeId node, ToMaster message) {
    String other = "";
    LeaderInbox now;
    synchronized (this) {
      now = leading();
      if (message instanceof ToMaster.Register) {
        linked.add(node);
        other = leader;
      }
    }
    if (now != null) {
      now.received(node, message);
    } else if (!other.isEmpty()) { // else it waits until a leader is known
      order(node, new ToAgent.Elsewhere(other));
    }
  }

  @Override
  public void disconnected(NodeId node, String reason) {
    LeaderInbox now;
    synchronized (this) {
      linked.remove(node);
      now = leading();
    }
    if (now != null) {
      now.lost(node, reason);
    }
  }

  /** Stops the job's core, if this master leads. */
  public void end() {
    var now = leading();
    if (now != null) {
      now.end();
    }
  }
}
