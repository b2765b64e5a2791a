package dev.muster.worker.agent;

import dev.muster.collectives.flight.Standing;
import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.Nullable;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** What the agent hears. Times are those of {@code Effects.nowNs}, ns. */
public sealed interface AgentEvent {
  /** First event of all. */
  record Started() implements AgentEvent {}

  /** What earlier agents of this node have used: worker numbers below one, and a generation. */
  record FormerWorkers(int nextNumber, Generation newest) implements AgentEvent {}

  /** A named run has begun this round, to whose masters the next link leads. */
  record RoundKnown(long round) implements AgentEvent {}

  /**
   * Both ends of the link have proved the secret.
   *
   * @param master its IP address; empty if unknown
   */
  record LinkUp(String master) implements AgentEvent {
    public LinkUp() {
      this("");
    }
  }

  /** No link was ever up and none will be: this agent does not belong to the master's run. */
  record LinkRefused(String reason) implements AgentEvent {}

  record LinkDown(String reason) implements AgentEvent {}

  record Ordered(ToAgent order) implements AgentEvent {}

  record WorkerStarted(WorkerId worker, long pid) implements AgentEvent {}

  /** Nothing runs (definite). */
  record StartFailed(WorkerId worker, String reason) implements AgentEvent {}

  /** Nothing runs, because the worker's files in shared memory cannot be written now. */
  record StartHindered(AgentAction.LaunchProcess launch, String reason) implements AgentEvent {}

  /**
   * The operating system's exit notice.
   *
   * @param noticedNs when it came
   * @param appliedStep from its control page, 0 without one
   */
  record WorkerEnded(
      WorkerId worker, Exit exit, long noticedNs, long appliedStep, ExitEvidence evidence)
      implements AgentEvent {}

  /** See {@link ToMaster.MemoryShort}. */
  record MemoryShort(String text) implements AgentEvent {}

  /** See {@link ToMaster.FilesLost}. */
  record FilesLost(String text, boolean checkpoints) implements AgentEvent {}

  /** Token and version were right, its welcome is on the way. */
  record Connected(WorkerId worker) implements AgentEvent {}

  record Said(WorkerId worker, FromWorker message) implements AgentEvent {}

  /** The socket is closed; the process may still live. */
  record Disconnected(WorkerId worker, String reason) implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.Look}.
   *
   * @param arrivals per rank of the current group, empty when not asked for or unknown
   * @param snapshots in this node's memory; empty when not asked for
   * @param standings by the flight recorders of all ranks of the current group; empty when not
   *     asked for or unknown
   */
  record Looked(
      Reading.Purpose purpose,
      List<Reading> readings,
      List<Long> arrivals,
      List<ToMaster.Snapshot> snapshots,
      List<Standing> standings)
      implements AgentEvent {}

  /**
   * What the flight recorders of a group that was revoked say, by rank.
   *
   * @param reason of whoever ended it first
   */
  record FlightRecorded(long generation, String reason, List<Standing> standings)
      implements AgentEvent {}

  /**
   * No step of {@code generation} commits any more; {@code committedStep} was the last.
   *
   * @param snapshots in this node's memory, after that
   * @param inDoubt members on other machines may hold one step more
   */
  record GroupRevoked(
      long generation, long committedStep, List<ToMaster.Snapshot> snapshots, boolean inDoubt)
      implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.Persist} and {@link AgentAction.Push}.
   *
   * @param problem empty when the shard is there
   * @param passed the worker has saved over this step
   */
  record ShardWritten(
      WorkerId worker,
      long generation,
      long step,
      ToAgent.Medium to,
      String problem,
      boolean passed)
      implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.TryPeers}.
   *
   * @param unreached those to which no connection could be made
   */
  record PeersTried(long trial, List<ToMaster.Unreached> unreached) implements AgentEvent {}

  /** Answer to {@link AgentAction.TimeGpus}. */
  record GpusTimed(ToMaster.GpusChecked told) implements AgentEvent {}

  /** Answer to {@link AgentAction.TryNode}. */
  record NodeTried(ToMaster.NodeTried told) implements AgentEvent {}

  /** Some of what {@code generation} waits for has come. */
  record SnapshotsArriving(long generation) implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.FetchSnapshots}.
   *
   * @param generation that waits for them
   * @param unread node of the one that could not be fetched; null when all are here
   * @param problem empty when all are here
   */
  record SnapshotsFetched(long generation, @Nullable NodeId unread, String problem)
      implements AgentEvent {
    public static SnapshotsFetched all(long generation) {
      return new SnapshotsFetched(generation, null, "");
    }
  }

  /**
   * Answer to {@link AgentAction.Salvage}.
   *
   * @param order its number
   * @param problem empty when all its shards are on storage
   */
  record Salvaged(long order, String problem) implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.CommitCheckpoint}.
   *
   * @param problem empty when it is committed; otherwise indefinite
   */
  record CheckpointCommitted(long generation, long step, String problem) implements AgentEvent {}

  /** Answer to {@link AgentAction.ListStates}. */
  record StatesListed(long ticket, ToMaster.Holdings holdings) implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.ListCheckpoints}.
   *
   * @param problem empty when these are all
   */
  record CheckpointsListed(
      List<ToMaster.Stored> stored,
      String problem,
      List<ToMaster.Stored> starts,
      List<Long> skipped,
      List<String> doubts)
      implements AgentEvent {
    /** From a storage that has recorded no starts. */
    public CheckpointsListed(List<ToMaster.Stored> stored, String problem) {
      this(stored, problem, List.of(), List.of(), List.of());
    }
  }

  /**
   * Answer to {@link AgentAction.OpenStore}.
   *
   * @param endpoint HOST:PORT
   * @param problem empty when it is open
   */
  record StoreOpened(long generation, String endpoint, String problem) implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.LookAtStore}.
   *
   * @param joined ranks that have come
   * @param missing ranks that have not, ascending; empty when it cannot be told which
   * @param waiting keys that are not there, and how many connections wait for each
   */
  record StoreLooked(
      long generation, int joined, List<Integer> missing, Map<String, Integer> waiting)
      implements AgentEvent {}

  /**
   * Answer to {@link AgentAction.CountWrites}.
   *
   * @param bytes a counter that grows while the worker's process or a descendant writes
   */
  record WritesCounted(WorkerId worker, long bytes) implements AgentEvent {}

  /** Answer to {@link AgentAction.Knock}. */
  record Knocked(long number, boolean answered) implements AgentEvent {}

  /** An armed fault is about to kill its worker; always comes before that worker's end. */
  record FaultFired(WorkerId worker, int rank, long step, long atNs) implements AgentEvent {}

  /**
   * The host's GPUs were checked.
   *
   * @param visible the {@code CUDA_VISIBLE_DEVICES} that workers inherit; null if it is not set
   */
  record GpusChecked(List<GpuStatus> gpus, String visible) implements AgentEvent {}

  /**
   * The memory of a GPU was read.
   *
   * @param memory empty if the driver does not report it
   * @param requested whether it answers {@link AgentAction.ReadGpuMemory}
   */
  record GpuMemoryRead(String uuid, Optional<GpuMemory> memory, boolean requested)
      implements AgentEvent {}

  /** An operator's signal to the agent. */
  record StopRequested(String reason, long withinNs) implements AgentEvent {}

  /** A timer of {@link Agent}. */
  record Due(Timer timer, WorkerId worker) implements AgentEvent {
    Due(Timer timer) {
      this(timer, null);
    }

    String key() {
      return worker == null ? timer.name() : timer.name() + ":" + worker;
    }
  }

  enum Timer {
    BEAT,
    LEASE,
    HANG,
    /** no master for too long */
    RECONNECT,
    /** the master did not answer {@code Leaving} */
    LEAVE,
    TERM,
    KILL,
    /** a rank that has outlived its signal may be writing a file */
    WRITES,
    /** ranks should have come to the store */
    STORE,
    /** members should have left the group that they made */
    LEFT,
    /** a worker was asked to end, and nobody else */
    ALONE,
    /** a halt still waits for the end of a step */
    FALLBACK,
    /** a rank waits for the memory of its GPU */
    GPU_MEMORY,
    /** a start that a full or absent shared memory has hindered is tried again */
    SHARED_MEMORY,
    /** the exit of a worker with a CUDA error waits for the health checks */
    CUDA_ERROR
  }
}
