package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.NodeOutcome;
import java.util.List;
import java.util.Optional;

/** What the agent asks its shell to do; none blocks, answers come back as {@link AgentEvent}s. */
public sealed interface AgentAction extends Effects.Action {
  /**
   * Answered by WorkerStarted, StartFailed or StartHindered, later WorkerEnded.
   *
   * @param place of a plain command, else null
   * @param gpus UUIDs of the only GPUs that it may see; empty if it is not restricted
   */
  record LaunchProcess(
      WorkerId worker, ToAgent.Place place, RunId run, JobSpec job, Optional<List<String>> gpus)
      implements AgentAction {}

  /** Answered by StoreOpened; closes the one before. */
  record OpenStore(long generation, int worldSize, List<String> hosts) implements AgentAction {}

  record CloseStore(long generation) implements AgentAction {}

  /** Answered by StoreLooked, if it is open. */
  record LookAtStore(long generation) implements AgentAction {}

  /** Answered by WritesCounted, if the worker's process runs. */
  record CountWrites(WorkerId worker) implements AgentAction {}

  /**
   * Asks a worker to end, and what it has started once it has, or kills all of them; nothing
   * happens when it is gone.
   *
   * @param by the signal that asks; of no meaning for a kill
   */
  record Signal(WorkerId worker, Kind kind, int by) implements AgentAction {
    public enum Kind {
      TERM,
      KILL
    }

    public Signal(WorkerId worker, Kind kind) {
      this(worker, kind, ToAgent.Shutdown.SIGTERM);
    }
  }

  /** The shell adds to a form which hosts the group spans, as it was opened. */
  record Tell(WorkerId worker, ToWorker message) implements AgentAction {}

  /** Makes a group known that has members here, so that it can be looked at and revoked. */
  record OpenGroup(GroupKey group, Span span) implements AgentAction {}

  /** In its place when the members make the group by themselves: only where each is. */
  record CallRoll(Span span) implements AgentAction {}

  /** Answered by GroupRevoked; also when the group was never opened. */
  record RevokeGroup(GroupKey group, List<WorkerId> members, String reason)
      implements AgentAction {}

  record RemoveGroup(GroupKey group) implements AgentAction {}

  /** The workers may run until {@code deadlineNs} on this host's monotonic clock. */
  record RenewLease(long deadlineNs) implements AgentAction {}

  /** Answered by GpuMemoryRead, unless the driver hangs. */
  record ReadGpuMemory(String uuid) implements AgentAction {}

  /** Answered by GpusChecked, unless the driver hangs. */
  record CheckGpus() implements AgentAction {}

  /** Shows a line to the user. */
  record ShowNote(String line) implements AgentAction {}

  /** Answered by Looked. */
  record Look(Reading.Purpose purpose, List<WorkerId> workers) implements AgentAction {}

  /**
   * Replaces all traps armed before; each is answered by FaultFired when its worker starts the
   * step.
   */
  record ArmFaults(List<Trap> traps) implements AgentAction {}

  /**
   * Writes one worker's snapshot of a step to storage; answered by ShardWritten.
   *
   * @param commits the snapshot is the whole checkpoint, which this node commits in its storage
   */
  record Persist(WorkerId worker, long generation, long step, boolean commits)
      implements AgentAction {}

  /** Copies one worker's snapshot of a step to each of these peers; answered by ShardWritten. */
  record Push(WorkerId worker, long generation, long step, List<ToAgent.Peer> peers)
      implements AgentAction {}

  /**
   * From now on snapshots and copies of these two steps are not overwritten.
   *
   * @param copied the newest that has reached the peers of all nodes
   * @param sending on its way there
   */
  record HoldSnapshots(ToMaster.Stored copied, ToMaster.Stored sending) implements AgentAction {
    private static final ToMaster.Stored NO_STEP = new ToMaster.Stored(Generation.NONE, 0);

    public static final HoldSnapshots NONE = new HoldSnapshots(NO_STEP, NO_STEP);

    /** Returns whether it is one of them. No snapshot is of step 0. */
    public boolean holds(long generation, long step) {
      var point = new ToMaster.Stored(new Generation(generation), step);
      return point.equals(copied) || point.equals(sending);
    }
  }

  /** Connects to other agents, to see whether it can; answered by PeersTried. */
  record TryPeers(long trial, List<ToAgent.Peer> peers) implements AgentAction {}

  /** See {@link ToAgent.TimeGpus}; may be answered by GpusTimed. */
  record TimeGpus(JobSpec job) implements AgentAction {}

  /** Computes, and adds numbers up with another node; answered by NodeTried. */
  record TryNode(long trial, ToAgent.Peer partner) implements AgentAction {}

  /** Removes copies of peers' snapshots that earlier generations made. */
  record SweepCopies(long beforeGeneration) implements AgentAction {}

  /**
   * Copies peers' snapshots into this node's memory; answered by SnapshotsFetched,
   * SnapshotsArriving before.
   */
  record FetchSnapshots(ToAgent.Fetch order) implements AgentAction {}

  /** Answered by CheckpointCommitted. */
  record CommitCheckpoint(long generation, long step, int shards, JobSpec job)
      implements AgentAction {}

  /** Writes shards from whatever snapshots this node holds to storage; answered by Salvaged. */
  record Salvage(ToAgent.Salvage order, JobSpec job) implements AgentAction {}

  /**
   * Writes these workers' snapshots of a step to storage. The node that writes the group's last
   * shard commits the step, and only that node gets a CheckpointCommitted.
   *
   * @param spansNodes whether other nodes have shards of the step
   */
  record StoreFallback(List<WorkerId> workers, long generation, long step, boolean spansNodes)
      implements AgentAction {}

  /** Ends the writes of the newest StoreFallback, unless they are complete. */
  record AbandonFallback() implements AgentAction {}

  /** Leaves the text where this node's processes look for it; an empty text removes it. */
  record OfferPrelude(String text) implements AgentAction {}

  /** Looks which saved states the ranks of a generation can read; answered by StatesListed. */
  record ListStates(long ticket, long generation) implements AgentAction {}

  /** Looks what this run has on storage; answered by CheckpointsListed. */
  record ListCheckpoints(JobSpec job) implements AgentAction {}

  /**
   * Whether another host's kernel refuses a connection there; answered by Knocked within half a
   * second.
   */
  record Knock(long number, String door) implements AgentAction {}

  /** Removes the snapshots of all others: nobody goes on from them any more. */
  record SweepSnapshots(List<WorkerId> keep) implements AgentAction {}

  /**
   * End this agent's process once everything before is done.
   *
   * @param keepsStates no master knows what this node's memory holds: a resumed run may go on from
   *     there
   * @param outcome null: the agent leaves or gives up, and the run may continue
   */
  record Exit(int code, String reason, boolean keepsStates, NodeOutcome outcome)
      implements AgentAction {}

  record Trap(WorkerId worker, long generation, int rank, long step) {}

  /** What identifies and sizes the shared memory of a group. */
  record GroupKey(long generation, int worldSize, long startStep, long bytesPerRank) {}

  /**
   * Which machines a group spans.
   *
   * @param group of no meaning without hosts
   * @param hosts empty: all members share this machine's memory
   */
  record Span(Group group, List<ToAgent.HostPart> hosts) {
    /** All members are on this machine. */
    public static final Span NONE = new Span(Group.NONE, List.of());

    static Span of(ToAgent.Form form) {
      return form.hosts().isEmpty() ? NONE : new Span(form.group(), form.hosts());
    }
  }
}
