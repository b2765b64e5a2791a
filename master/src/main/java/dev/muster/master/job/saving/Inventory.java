package dev.muster.master.job.saving;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobHistory;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Optional;

/**
 * Asks one node what is on storage, after the master was started again or a commit was not
 * answered: that checkpoint may be missing from the journal. Unless the answer takes too long, no
 * group begins before it, so that no group resumes from an older step than necessary.
 *
 * <p>A master without a journal knows of no checkpoint at all. Unless a worker holds the whole
 * state, the master insists on an answer: a group that began at step 0 would replace the run's
 * checkpoints.
 */
public final class Inventory {
  private static final long LIMIT_NS = 10_000_000_000L;
  private static final int ATTEMPTS = 6;

  private final JobHistory job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final CheckpointLedger ledger;
  private boolean wanted;
  private boolean withoutJournal; // until the storage has been read
  private NodeId asked; // null: no node has been asked yet
  private long limitNs;
  private int attempts;
  private String problem = "no node has answered";

  /**
   * Creates an inventory that has asked no node yet.
   *
   * @param ledger receives the checkpoints that the journal lacks
   */
  public Inventory(
      JobHistory job,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      CheckpointLedger ledger) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.ledger = ledger;
  }

  /** Another master took over. */
  public void masterReplaced() {
    withoutJournal |= job.firstMaster();
    wanted = isUsed() && (withoutJournal || !job.firstGroup());
    asked = null;
    attempts = 1;
  }

  /** Stand-ins list the storage when their processes ask for a state. */
  private boolean isUsed() {
    return job.spec().checkpoint().persists() && !job.hasStandIns();
  }

  /** Asks this node for the stored checkpoints, unless another usable node was asked. */
  public void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (wanted && (asked == null || asked.equals(node) || !fleet.node(asked).usable())) {
      if (asked == null) {
        limitNs = fx.nowNs() + LIMIT_NS;
      }
      asked = node;
      orders.send(node, new ToAgent.ListCheckpoints(), fx);
    }
  }

  /**
   * Asks the next node if the answer is needed and the former node has not given it.
   *
   * @return why the job has to end instead
   */
  public Optional<String> insist(Effects<JobEvent> fx) {
    boolean needed = wanted && withoutJournal && (job.sharded() || fleet.newestStep() <= 0);
    if (!needed || asked == null || fx.nowNs() < limitNs && fleet.node(asked).usable()) {
      return Optional.empty();
    }
    var usable = fleet.nodes().stream().filter(Node::usable).toList();
    if (usable.isEmpty()) {
      return Optional.empty();
    }
    if (attempts >= ATTEMPTS) {
      return Optional.of(
          "the checkpoints cannot be read (%s), so the run stops instead of starting from step 0;"
                  .formatted(problem)
              + " repair the storage and start the run again");
    }
    asked = null;
    nodeBack(usable.get(attempts++ % usable.size()).id, fx);
    return Optional.empty();
  }

  /**
   * Asks a node if a commit has not been answered, and its checkpoint would be newer than the
   * workers' state. Returns whether a node was asked.
   */
  public boolean asksAboutCommit(NodeId node, Effects<JobEvent> fx) {
    if (job.hasStandIns() || !ledger.takeUnreportedAfter(job.sharded() ? 0 : fleet.newestStep())) {
      return false;
    }
    wanted = true;
    asked = null;
    nodeBack(node, fx);
    return true;
  }

  /** How long a group still has to wait for the answer; 0 if it need not. */
  public long leftNs(long nowNs) {
    return wanted && asked != null ? Math.max(0, limitNs - nowNs) : 0;
  }

  /** Adds the checkpoints that a node has found in storage. */
  public void listed(ToMaster.CheckpointsListed message, Effects<JobEvent> fx) {
    if (job.hasStandIns()) {
      return; // a late answer to the start of a round
    }
    if (withoutJournal) {
      message.starts().forEach(start -> ledger.beganBy(start.generation(), start.step()));
      message.starts().forEach(start -> job.seen(start.generation()));
      message.stored().forEach(stored -> job.seen(stored.generation()));
      if (job.group().isEmpty() && !message.skipped().isEmpty()) {
        steps.skip(new SkippedBatches(message.skipped()));
      }
    }
    final long addedCount = message.stored().stream().filter(this::added).count();
    problem = message.problem();
    withoutJournal &= !problem.isEmpty() && ledger.stored().isEmpty();
    wanted = withoutJournal;
    if (addedCount > 0 || !problem.isEmpty()) {
      fx.note(
          "checkpoint.listed",
          "node %s found checkpoints on storage that are not in the journal: checkpoints=%d%s"
              .formatted(
                  message.node(), addedCount, problem.isEmpty() ? "" : "; problem: " + problem));
    }
  }

  /**
   * Adds a checkpoint to the ledger, unless no journal of this run knows its generation: then it
   * belongs to another run.
   */
  private boolean added(ToMaster.Stored stored) {
    return !job.highest().isBefore(stored.generation())
        && ledger.stored(new Point(stored.step(), stored.generation()));
  }
}
