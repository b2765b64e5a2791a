package dev.muster.raft;

import io.microraft.RaftEndpoint;
import io.microraft.RaftNode;
import io.microraft.model.message.AppendEntriesSuccessResponse;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * The end of a member that was asked to exit. The member never leads again, so a successor need not
 * wait out its silence (Ongaro's thesis, section 3.10). Used by tasks of the host only.
 */
final class Resignation {
  /** After this long an ordinary election is as fast. */
  private static final long LIMIT_NS = TimeUnit.MILLISECONDS.toNanos(1_500);

  private final CompletableFuture<Void> done = new CompletableFuture<>();
  private RaftEndpoint successor; // the follower that answered last; null if none has
  private boolean begun;

  /** Notes a follower that is alive and has the leader's entries. */
  void answered(AppendEntriesSuccessResponse answer) {
    successor = answer.getSender();
  }

  boolean begun() {
    return begun;
  }

  /**
   * Asks a follower to call an election at once.
   *
   * @param led the node if it has led until now, otherwise null
   */
  void begin(RaftNode led, SharedLog.Host host) {
    begun = true;
    if (led == null || successor == null) {
      done.complete(null);
    } else {
      led.transferLeadership(successor);
      host.schedule(this::succeeded, LIMIT_NS);
    }
  }

  /** Another member leads. */
  void succeeded() {
    if (begun) {
      done.complete(null);
    }
  }

  /** Completes once this member's vote is no longer needed, or was not asked for in time. */
  CompletionStage<Void> done() {
    return done;
  }
}
