package dev.muster.worker.host;

import dev.muster.protocol.Generation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.state.peer.PeerStore;
import java.io.IOException;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Prepares a node for the large shards that other nodes will send it: allocates their pages, and
 * has the JVM compile the code that moves them. These pages are freed first when memory is short.
 * Any thread.
 */
final class ExpectedCopies {
  private static final Logger LOG = LoggerFactory.getLogger(ExpectedCopies.class);

  /** The shards of one node. */
  record Share(int count, long bytesEach) {
    static final Share NONE = new Share(0, 0);
  }

  private final Checkpoints checkpoints;
  private final NodeMemory memory;
  private final Executor background;
  private volatile Generation generation = Generation.NONE; // of this node's newest group
  private volatile int otherNodes;
  private volatile Share own = Share.NONE;
  private boolean isWarm; // used only by the background executor

  /**
   * Expects nothing yet.
   *
   * @param background runs one task at a time
   */
  ExpectedCopies(Checkpoints checkpoints, NodeMemory memory, Executor background) {
    this.checkpoints = checkpoints;
    this.memory = memory;
    this.background = background;
  }

  /** Follows the master's orders. After a group's first round of copies, each copy has a file. */
  void observe(ToAgent order) {
    if (order instanceof ToAgent.Form form) {
      generation = form.group().generation();
      otherNodes = form.group().nodes().size() - 1;
    } else if (order instanceof ToAgent.HoldSnapshots hold
        && hold.copied().generation().equals(generation)
        && !generation.equals(Generation.NONE)) {
      background.execute(this::giveUp);
    }
  }

  /** Returns the large shards that this node sends to others. */
  Share own() {
    return own;
  }

  /** This node's ranks save shards of which there is no replica. */
  void saves(Share shards) {
    boolean isCopied = otherNodes > 0 && checkpoints.job().checkpoint().copied();
    own = isCopied && shards.bytesEach >= HeldSnapshots.IN_PLACE_BYTES_MIN ? shards : Share.NONE;
  }

  /**
   * Prepares two buffers for each shard that the partners will send, sized like this node's shards.
   */
  void ofPartners() {
    int partners = Math.min(otherNodes, checkpoints.job().checkpoint().copies() - 1);
    prepare(new Share(partners * own.count, own.bytesEach), MemoryPlan.COPIES_MAX);
  }

  /** Prepares one buffer for each shard that this node would fetch if it replaced another node. */
  void ofLostNode(Share shards) {
    prepare(shards, 1);
  }

  private void prepare(Share shards, int buffers) {
    if (shards.count > 0) {
      checkpoints
          .peerStore()
          .ifPresent(store -> background.execute(() -> prepare(store, shards, buffers)));
    }
  }

  private void prepare(PeerStore store, Share shards, int buffers) {
    var places = checkpoints.places();
    long bytes = shards.count * shards.bytesEach;
    try {
      long missing = shards.count - places.names().stream().filter(Peers::isCopy).count();
      long room =
          Math.min(
              memory.forSnapshots(false),
              checkpoints.script().loaders().forSnapshots(places.shared()));
      if (room >= 2 * buffers * bytes) { // as much again stays for the ranks' own snapshots
        store.blanks().expect((int) missing);
        store.blanks().prepare(buffers, shards.bytesEach);
      }
      if (!isWarm) {
        isWarm = true;
        store.warmUp();
      }
    } catch (IOException | RuntimeException e) {
      LOG.info("the first copies find less prepared: reason={}", e.toString());
    }
  }

  /** Frees the pages that no copy has taken, and returns whether there were any. */
  boolean giveUp() {
    return checkpoints.peerStore().map(store -> store.blanks().discard()).orElse(false);
  }
}
