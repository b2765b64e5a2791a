package dev.muster.master.job.saving;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;

/**
 * Asks one node what is on storage, after the master was started again: a commit of the former
 * master's last moment may be missing from the journal. No group begins before the answer, so that
 * none goes on from an older step than it could, unless it takes too long.
 */
public final class Inventory {
  private static final long LIMIT_NS = 10_000_000_000L;

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final CheckpointLedger ledger;
  private boolean wanted;
  private NodeId asked; // null: nobody yet
  private long limitNs;

  /**
   * @param ledger told what the journal lacks
   */
  public Inventory(JobView job, Fleet fleet, AgentCommands orders, CheckpointLedger ledger) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.ledger = ledger;
  }

  /** Another master took over. */
  public void masterReplaced() {
    wanted = job.spec().checkpoint().persists() && !job.firstGroup();
    asked = null;
  }

  public void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (wanted && (asked == null || asked.equals(node) || !fleet.node(asked).usable())) {
      if (asked == null) {
        limitNs = fx.nowNs() + LIMIT_NS;
      }
      asked = node;
      orders.send(node, new ToAgent.ListCheckpoints(), fx);
    }
  }

  /** How long a group has to wait for the answer yet; 0: no longer. */
  public long leftNs(long nowNs) {
    return wanted && asked != null ? Math.max(0, limitNs - nowNs) : 0;
  }

  public void listed(ToMaster.CheckpointsListed message, Effects<JobEvent> fx) {
    wanted = false;
    long found = message.stored().stream().filter(this::added).count();
    if (found > 0 || !message.problem().isEmpty()) {
      fx.note(
          "checkpoint.listed",
          "node %s found checkpoints on storage that are not in the journal: checkpoints=%d%s"
              .formatted(
                  message.node(),
                  found,
                  message.problem().isEmpty() ? "" : "; problem: " + message.problem()));
    }
  }

  /** One of a generation that no journal of this run knows is somebody else's. */
  private boolean added(ToMaster.Stored stored) {
    return !job.highest().isBefore(stored.generation())
        && ledger.stored(new Point(stored.step(), stored.generation()));
  }
}
