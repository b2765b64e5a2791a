package dev.muster.master.job.state;

import dev.muster.master.health.LastHeard;
import dev.muster.master.health.NodeHealth;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Revocation;
import dev.muster.protocol.NodeId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * When nodes were heard of, and until when their workers may train: a beat renews the lease of its
 * node. Beats are too many for the journal, so it gets what they have changed.
 */
public final class Heartbeats {
  private final Fleet fleet;
  private final NodeHealth health;
  private final Map<NodeId, JobEvent.Seen> unwritten = new HashMap<>();
  private boolean replaying; // the journal speaks: nothing else is asked
  private Revocation outlasted; // null: no lease has to run out

  /**
   * No node is known yet.
   *
   * @param lastHeard recorded in production; a world that leaves out regular beats computes it
   */
  public Heartbeats(NodeHealth.Policy policy, LastHeard lastHeard, Fleet fleet) {
    this.fleet = fleet;
    this.health = new NodeHealth(policy, node -> journaled(node, lastHeard.of(node)));
  }

  /** What was not recorded but decided upon goes to the journal, which alone a replay asks. */
  private LastHeard.OfNode journaled(NodeId node, LastHeard.OfNode source) {
    return new LastHeard.OfNode() {
      @Override
      public long lastHeardNs(long recordedNs) {
        return replaying ? recordedNs : source.lastHeardNs(recordedNs);
      }

      @Override
      public long leasedNs(long recordedNs) {
        long leasedNs = replaying ? recordedNs : source.leasedNs(recordedNs);
        if (leasedNs != recordedNs) {
          changed(node, leasedNs, leasedNs); // a lease is renewed when a beat is heard
        }
        return leasedNs;
      }

      @Override
      public boolean isRegular(Runnable look) {
        return !replaying && source.isRegular(look);
      }
    };
  }

  /** Whether all that is heard comes from the journal. */
  public void replaying(boolean now) {
    replaying = now;
  }

  /** Returns the record of which nodes are suspect, silent or fenced. */
  public NodeHealth health() {
    return health;
  }

  /** How long workers of this node may go on training yet, without another beat. */
  public long leaseLeftNs(NodeId node, long nowNs) {
    return Math.max(0, health.safeAtNs(node).orElse(nowNs) - nowNs); // forgotten: fenced before
  }

  /**
   * Stops renewing the leases of the nodes that have not acknowledged this revocation. No holder of
   * the last step has acknowledged it, so those leases must run out.
   */
  public void outlast(Revocation revocation) {
    outlasted = revocation;
  }

  /** Whatever there was to wait for: leases are renewed again. */
  public void renewAll() {
    outlasted = null;
  }

  /**
   * Returns whether a heartbeat renews the node's lease; it does not while the master cannot tell
   * what the node's workers do.
   */
  public boolean renews(NodeId node) {
    return !fleet.anyLeftOut(node) && (outlasted == null || !outlasted.misses(node));
  }

  /** A message of the node is not journaled, but it lives. */
  public void lives(NodeId node, long nowNs) {
    changed(node, nowNs, 0);
  }

  /**
   * A beat was heard.
   *
   * @param renewed whether it renewed the lease
   */
  public void beat(NodeId node, boolean renewed, long nowNs) {
    changed(node, nowNs, renewed ? nowNs : 0);
  }

  private void changed(NodeId node, long heardNs, long leasedNs) {
    unwritten.merge(
        node,
        new JobEvent.Seen(node, heardNs, leasedNs),
        (old, now) ->
            new JobEvent.Seen(
                node, Math.max(old.heardNs(), heardNs), Math.max(old.leasedNs(), now.leasedNs())));
  }

  /** In a replay: what the beats of that time have left behind. */
  public void replayed(List<JobEvent.Seen> nodes) {
    for (var seen : nodes) {
      health.heard(seen.node(), seen.heardNs());
      if (seen.leasedNs() > 0) {
        health.leased(seen.node(), seen.leasedNs());
      }
    }
  }

  /** Whether the journal lacks any. */
  public boolean anyUnwritten() {
    return !unwritten.isEmpty();
  }

  /**
   * What beats have changed since this was called last; empty when none came.
   *
   * @param committedStep known before the event that is to follow them in the journal
   */
  public Optional<JobEvent.Beats> takeUnwritten(long committedStep) {
    if (unwritten.isEmpty()) {
      return Optional.empty();
    }
    var nodes = new ArrayList<>(unwritten.values());
    nodes.sort(Comparator.comparing(JobEvent.Seen::node));
    var taken = new JobEvent.Beats(committedStep, List.copyOf(nodes));
    unwritten.clear();
    return Optional.of(taken);
  }
}
