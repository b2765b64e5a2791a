package dev.muster.master.job.state;

import dev.muster.master.supply.ReplacementPolicy;
import dev.muster.master.supply.SchedulerListing;
import dev.muster.master.supply.SchedulerOrder;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.Nullable;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;

/**
 * What a {@code Job} reacts to. Replaying those that are journaled ({@code JournaledEvents}) gives
 * the same decisions.
 */
public sealed interface JobEvent {

  /**
   * The master is up and the journal has been replayed.
   *
   * @param incarnation grows with every start of the master
   * @param resumed after a former master of this run
   * @param lastStep newest commit that the run folder witnesses, 0 when it has none: the journal
   *     may lack the last beats
   * @param groupStays the group that the former master has left goes on; otherwise its members form
   *     another one, as they always did in journals of older versions
   */
  record Started(long incarnation, boolean resumed, long lastStep, boolean groupStays)
      implements JobEvent {}

  /**
   * The first event of a named run's round, whose journal is empty.
   *
   * @param nodes that are believed to live, and are waited for
   */
  record EpochBegun(List<NodeId> nodes) implements JobEvent {}

  /** The run's record has generations up to this one. */
  record GenerationsUsed(Generation highest) implements JobEvent {}

  /** The nodes that are believed to live by now; others are no longer waited for. */
  record NodesAlive(List<NodeId> nodes) implements JobEvent {}

  /** Some of those nodes have not registered in time. */
  record EpochOverdue() implements JobEvent {}

  /** The same as {@link Started} of a job that has ended, and is to go on. */
  record Reopened(long incarnation, long lastStep) implements JobEvent {}

  /**
   * The job goes on with another number of ranks; before the group of this master is formed.
   *
   * @param agents how many are expected, see {@link JobConfig}
   */
  record Resized(int workers, int minWorkers, int spares, int agents) implements JobEvent {}

  /**
   * What the entries before came to, in short; also the first event after a lost journal.
   *
   * @param generation highest that was formed or seen
   * @param committedStep newest known
   * @param stored checkpoints on storage
   * @param skipped pairs of {@link dev.muster.protocol.SkippedBatches}
   * @param size as the job goes on
   */
  record Carried(
      Generation generation,
      long committedStep,
      List<ToMaster.Stored> stored,
      List<Long> skipped,
      Resized size)
      implements JobEvent {}

  record FromAgent(NodeId node, ToMaster message) implements JobEvent {}

  /**
   * Answers of many nodes to the same thing, heard as one. The journal has them like this, as most
   * of them decide nothing.
   *
   * @param all in the order in which they came
   */
  record Answered(List<ToMaster.Answer> all) implements JobEvent {}

  /**
   * What beats have changed since the last entry of the journal, folded into one; only a replay
   * handles it.
   *
   * @param committedStep newest known
   */
  record Beats(long committedStep, List<Seen> nodes) implements JobEvent {}

  /**
   * @param leasedNs when its lease was renewed last, 0: not since
   */
  record Seen(NodeId node, long heardNs, long leasedNs) {}

  /** The link to a node ended: suspect, not yet lost. */
  record LinkLost(NodeId node, String reason) implements JobEvent {}

  /** An operator asked for the end of the run. */
  record StopRequested(String reason) implements JobEvent {}

  /** A stop request caused by a signal that the ranks of a plain command are to receive as well. */
  record Signalled(int signal, String reason) implements JobEvent {}

  /**
   * An operator asked for a checkpoint on storage at once.
   *
   * @param request number of the answer
   */
  record CheckpointRequested(long request, String reason) implements JobEvent {}

  /**
   * An operator asked for a pause, or for its end.
   *
   * @param request number of the answer
   */
  record PauseRequested(long request, boolean pause, String reason) implements JobEvent {}

  /**
   * An operator asked for another size of a job that goes on.
   *
   * @param request number of the answer
   */
  record ResizeRequested(long request, int workers, int spares, String reason)
      implements JobEvent {}

  /**
   * An operator, or the autopilot, asked that a node has no ranks for a while, or has some again.
   *
   * @param request number of the answer
   */
  record RestRequested(long request, NodeId node, boolean rest, String reason)
      implements JobEvent {}

  /**
   * An operator asked that the workers continue with edited code.
   *
   * @param request number of the answer
   * @param arguments for their program; null keeps them
   * @param settings that change
   */
  record ReloadRequested(
      long request, @Nullable List<String> arguments, Map<String, String> settings, String reason)
      implements JobEvent {}

  /** An earlier master has recorded that this revision trained; it precedes the start. */
  record Revised(Revision revision) implements JobEvent {}

  /** What a node waited for that leaves is saved, or took too long. */
  record LeaveDue(NodeId node) implements JobEvent {}

  /** Only in journals of older versions, where a stop waited for a checkpoint. */
  record StopDue() implements JobEvent {}

  /** The journal holds the decision to form this generation; only now may it be ordered. */
  record Durable(Generation generation) implements JobEvent {}

  /**
   * A node said nothing for too long; follows from a health check.
   *
   * @param silentNs since it was heard of last
   * @param others what other hosts say of its host, in words; empty: nothing
   */
  record NodeSilent(NodeId node, String reason, long silentNs, String others) implements JobEvent {}

  /** Time to ask other hosts about nodes whose beat is late. */
  record KnockDue() implements JobEvent {}

  /** Time to look at beats, at nodes that are suspect and at workers that should have started. */
  record HealthCheck(long dueNs) implements JobEvent {}

  /** The master has worked off what came before, and can take more registrations. */
  record AdmissionDue() implements JobEvent {}

  /** Time to decide again about a group that was waiting for workers. */
  record Recheck() implements JobEvent {}

  /** What was waited for did not come in time. */
  record Overdue(Generation generation, Wait awaited) implements JobEvent {}

  /** What a group that begins or ends waits for, each with a limit. */
  enum Wait {
    /** every node's acknowledgement of the revoke */
    ACKNOWLEDGEMENTS,
    /** the end of the last lease, when no node acknowledged */
    LEASE,
    /** the first step of a new group */
    FIRST_STEP,
    /** the store at which plain commands meet */
    STORE
  }

  /**
   * The run may ask its scheduler for nodes; follows the start of each leader.
   *
   * @param hostsAreDomains a node's machine is its narrowest failure domain, and not its name
   */
  record SchedulerReady(ReplacementPolicy policy, boolean hostsAreDomains) implements JobEvent {}

  /** Time to compare the nodes with what the scheduler holds. */
  record SchedulerDue() implements JobEvent {}

  /**
   * Answers {@link JobAction.AskScheduler}.
   *
   * @param listing made after the orders; null if the scheduler has refused it
   */
  record SchedulerAnswered(
      long question,
      List<SchedulerOrder.Outcome> outcomes,
      @Nullable SchedulerListing listing,
      String refusal)
      implements JobEvent {}

  /** Time to look for faulty nodes, and for their successors. */
  record FaultsDue() implements JobEvent {}

  /** Time to order checks of GPUs, and to compare those that have come. */
  record GpuChecksDue() implements JobEvent {}

  /** Time to bring a checkpoint to storage. */
  record PersistDue() implements JobEvent {}

  /** Time to copy snapshots to peers. */
  record CopyDue() implements JobEvent {}

  /** The checkpoint of the last step takes too long: the job ends without it. */
  record LastCheckpointOverdue() implements JobEvent {}

  /** Saving the newest step in memory takes too long: the job ends without it. */
  record SalvageOverdue() implements JobEvent {}

  /** Not all nodes have told what they hold: what is known is saved. */
  record CensusOverdue() implements JobEvent {}

  /** Members that are to stand after the same step take too long. */
  record HaltOverdue() implements JobEvent {}

  /** A storage that failed while the newest step was to be saved may work again. */
  record SalvageRetry() implements JobEvent {}

  /** A worker did not end in time after the end of the job. */
  record ShutdownOverdue() implements JobEvent {}

  /** A worker was launched and is not ready in time. */
  record StartOverdue(WorkerId worker) implements JobEvent {}

  /**
   * Only in the journals of earlier releases, where it gave up waiting for the report of an exit.
   */
  record EndUntold(WorkerId worker) implements JobEvent {}

  /** A group asks for ranges of data, of which only a former master knows who has which. */
  record RangesUnknown(Generation generation) implements JobEvent {}
}
