package dev.muster.protocol.message;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.Generation;
import dev.muster.protocol.GpuFault;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.Nullable;
import dev.muster.protocol.TrainingTime;
import dev.muster.protocol.WorkerId;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** What an agent tells the master. */
public sealed interface ToMaster extends Message {

  /** What every node of a group tells once about the same thing: thousands come at one moment. */
  sealed interface Answer extends ToMaster {
    NodeId node();

    Generation generation();

    /** Whether both are of different nodes about the same thing. */
    boolean sameAs(Answer other);
  }

  /**
   * First message on every link, also after a reconnect.
   *
   * @param incarnation random per agent process; a different one means that all workers of the
   *     former are gone
   * @param slots how many workers this node may run at once, spares included
   * @param seen the newest generation this agent has obeyed
   * @param workers every worker process that is alive
   * @param snapshots in this node's memory, whoever made them
   * @param bulk HOST:PORT of its store of snapshots, where peers push and fetch; empty: none
   * @param domains what this node fails together with, outermost first, such as power feed and rack
   * @param machine nodes of one machine share its memory: their ranks meet there, ranks of
   *     different machines over the network; empty: the one that all such nodes are on
   * @param door HOST:PORT at which this host's kernel refuses every connection, see {@link
   *     ToAgent.Knock}; empty: nowhere
   * @param ranks that the node's own command line asks for; 0: it has none
   * @param terms see {@link dev.muster.protocol.job.NodeLine#terms}; empty once it was welcomed
   * @param history null unless the agent follows the masters of a named run
   */
  record Register(
      NodeId node,
      long incarnation,
      String host,
      int slots,
      Generation seen,
      List<WorkerReport> workers,
      List<Snapshot> snapshots,
      String bulk,
      List<String> domains,
      String machine,
      String door,
      int ranks,
      Map<String, String> terms,
      @Nullable NodeHistory history)
      implements ToMaster {

    /** Of a node that holds no snapshots and takes none. */
    public Register(
        NodeId node,
        long incarnation,
        String host,
        int slots,
        Generation seen,
        List<WorkerReport> workers) {
      this(
          node,
          incarnation,
          host,
          slots,
          seen,
          workers,
          List.of(),
          "",
          List.of(),
          "",
          "",
          0,
          Map.of(),
          null);
    }
  }

  /**
   * A complete copy of a state, or of one shard of it, in a node's memory.
   *
   * @param generation of the group that made it
   * @param step the last one in it
   * @param shard 0-based place among the {@code shards} that make up the state; of a replicated
   *     state every shard is the whole
   */
  record Snapshot(Generation generation, long step, int shard, int shards) {}

  /**
   * A live worker as its agent sees it.
   *
   * @param ready connected and able to join a group
   * @param generation the group it is in, {@link Generation#NONE} for a spare
   * @param appliedStep last step whose update it applied, 0 before the first, -1 when it holds no
   *     whole state
   * @param endpoint HOST:PORT where ranks of other machines reach it; empty: nowhere
   */
  record WorkerReport(
      WorkerId worker,
      long pid,
      boolean ready,
      Generation generation,
      long appliedStep,
      String endpoint) {}

  /**
   * One beat for a set of nodes, so that an aggregator may stand between. Answered by {@link
   * ToAgent.Lease}.
   */
  record Beat(List<NodeDigest> nodes) implements ToMaster {}

  /**
   * Fixed-size state of a node.
   *
   * @param minStep smallest last applied step over the local members of {@code generation}; -1
   *     without members
   * @param maxStep likewise the largest
   * @param loss last global training loss, NaN when unknown
   * @param unitsPerSecond throughput in the trainer's own unit (tokens, samples), whole group
   */
  record NodeDigest(
      NodeId node,
      long incarnation,
      long sequence,
      Generation generation,
      long minStep,
      long maxStep,
      double loss,
      double unitsPerSecond) {}

  /**
   * The process is connected, its libraries are loaded, it can join a group. A stand-in is ready at
   * once, and again with the pid when its process runs.
   *
   * @param unit what its throughput counts, empty for a plain command
   * @param sharded whether it holds a part of the state only, so that no worker can go on from
   *     another one's alone
   * @param endpoint HOST:PORT where ranks of other machines reach it; empty: nowhere
   */
  record WorkerReady(WorkerId worker, long pid, String unit, boolean sharded, String endpoint)
      implements ToMaster {}

  /**
   * A worker process ended, noticed by the operating system's exit notification.
   *
   * @param generation the group it was in, {@link Generation#NONE} for a spare
   * @param appliedStep last step it applied
   * @param detectNs from the fault to the agent's notice when the fault was injected here, else 0
   * @param error first error the trainer reported (class, message, stack trace), empty if none
   * @param evidence null if no process failed, and in journals that were written without it
   */
  record WorkerExited(
      WorkerId worker,
      Generation generation,
      Exit exit,
      long appliedStep,
      long detectNs,
      String error,
      @Nullable ExitEvidence evidence)
      implements ToMaster {
    /** Without evidence. */
    public WorkerExited(
        WorkerId worker,
        Generation generation,
        Exit exit,
        long appliedStep,
        long detectNs,
        String error) {
      this(worker, generation, exit, appliedStep, detectNs, error, null);
    }

    /** What to append to the description of the exit; empty unless the host explains it. */
    public String remark() {
      var fault = GpuFault.causeOf(error).map(cause -> " (a hardware fault; " + cause + ")");
      return fault.orElse(evidence == null ? "" : evidence.remark());
    }
  }

  /**
   * Files of the run were deleted on a node while it ran.
   *
   * @param text what was deleted, what the agent did, and what the user can do
   * @param checkpoints whether the checkpoints on storage were among them
   */
  record FilesLost(NodeId node, String text, boolean checkpoints) implements ToMaster {}

  /**
   * The node has no memory for a warm spare.
   *
   * @param text the figures, for people
   */
  record MemoryShort(NodeId node, String text) implements ToMaster {}

  /**
   * The script is restarted as a whole, and each rank keeps its framework's files in snapshots.
   *
   * @param step that this group's snapshots follow; before the group's start, it gives up the
   *     states after it
   * @param worldSizes that can load the files; empty: any; null: as told before
   * @param reason why no other size can; follows "because"
   * @param durable false: the script saves when it likes, and writes to storage by itself
   */
  record SavesFiles(
      NodeId node,
      Generation generation,
      long step,
      @Nullable List<Integer> worldSizes,
      String reason,
      boolean durable)
      implements ToMaster {}

  /**
   * A member stopped making progress; the agent has already been told nothing: the master decides.
   *
   * @param stalledNs how long without progress, CPU starvation taken off
   * @param evidence what was seen, in words
   */
  record WorkerHung(
      WorkerId worker, Generation generation, long appliedStep, long stalledNs, String evidence)
      implements ToMaster {}

  /**
   * This node's members of {@code generation} can no longer commit.
   *
   * @param survivors live local members with the last step they applied or will have applied; a
   *     script's rank that is about to exit holds no state
   * @param snapshots in this node's memory, whoever made them
   * @param inDoubt this node's machine has voted for one step more than its survivors hold, and
   *     does not know what became of it: members on other machines may hold that step
   */
  record Revoked(
      NodeId node,
      Generation generation,
      List<Survivor> survivors,
      List<Snapshot> snapshots,
      boolean inDoubt)
      implements Answer {
    @Override
    public boolean sameAs(Answer other) {
      return other instanceof Revoked that && generation.equals(that.generation);
    }

    /** Of a node that holds no snapshots. */
    public Revoked(NodeId node, Generation generation, List<Survivor> survivors) {
      this(node, generation, survivors, List.of(), false);
    }
  }

  /**
   * How far the members of {@code generation} go that are to halt: told once all local ones have
   * answered, and again when it changes. All members of the group stand after the same step once
   * the least {@code appliedStep} of all nodes is the least {@code begunStep}.
   *
   * @param begunStep the least newest step that a local member has begun, and begins no other
   * @param appliedStep the least newest step that one has applied
   * @param furthestStep the highest step that one has begun
   * @param stands all have completed the last step that {@link ToAgent.Halt} names, and its tail
   */
  record Halted(
      NodeId node,
      Generation generation,
      long begunStep,
      long appliedStep,
      long furthestStep,
      boolean stands)
      implements ToMaster {}

  /**
   * What this node's members of {@code generation} held is in its memory, as far as it could be
   * saved: answer to {@link ToAgent.SaveLast}, after the {@link Revoked} that tells of it.
   */
  record LastSaved(NodeId node, Generation generation) implements ToMaster {}

  /**
   * The snapshots of a node after an early {@link ToAgent.Fetch}, or of one that cannot answer
   * {@link ToAgent.SaveLast} yet, because a member is still in its step. The latter are stored if
   * the step outlasts the stop.
   */
  record SnapshotsHeld(NodeId node, List<Snapshot> snapshots) implements ToMaster {
    public SnapshotsHeld {
      snapshots = List.copyOf(snapshots);
    }
  }

  /**
   * What the flight recorders of a group say of its end, told once they were read: after {@link
   * Revoked}, or before. Changes nothing but what people are told.
   *
   * @param evidence in words
   */
  record GroupDiagnosed(NodeId node, Generation generation, String evidence) implements ToMaster {}

  /**
   * @param appliedStep the last committed step this worker holds the state of, -1 when it holds no
   *     whole state
   */
  record Survivor(WorkerId worker, long appliedStep) {}

  /** All local members of {@code generation} passed a point of the way from order to training. */
  record Reached(NodeId node, Generation generation, Milestone milestone, long step)
      implements Answer {
    @Override
    public boolean sameAs(Answer other) {
      return other instanceof Reached that
          && milestone == that.milestone
          && generation.equals(that.generation);
    }
  }

  /** Points every member passes after {@link ToAgent.Form}, in this order. */
  enum Milestone {
    /** the communicator of the generation is up */
    JOINED,
    /** the state of the group's start step is in place */
    RESTORED,
    /** the first step of the generation is committed */
    STEPPED
  }

  /**
   * The trainer finished its last step.
   *
   * @param loss final held-out loss, NaN if the trainer has none
   * @param parametersDigest hash of the final state, hex; equal on all ranks of a data-parallel
   *     group
   * @param report lines the trainer wants in the summary
   */
  record WorkerFinished(
      WorkerId worker,
      Generation generation,
      long step,
      double loss,
      String parametersDigest,
      List<String> report)
      implements ToMaster {}

  /**
   * Some more has come of what this node fetches for its members of {@code generation}, or they
   * read themselves; their {@link Reached} follow when all is here. Once that group is over: they
   * are still saving what they hold. Told a few times within a start timeout.
   */
  record Fetching(NodeId node, Generation generation) implements ToMaster {}

  /**
   * A member on this node has not finished its step, or has not left its group, but is worth
   * waiting for: it makes progress, or this agent will name it. Repeated while that holds.
   *
   * @param remark for the user, when that has lasted long; else empty
   */
  record Progressing(NodeId node, Generation generation, String remark) implements ToMaster {}

  /**
   * These workers are not ready yet, but make progress. Told a few times within a start timeout.
   *
   * @param remark for the user, when that has lasted long; else empty
   */
  record Starting(NodeId node, List<WorkerId> workers, String remark) implements ToMaster {
    public Starting {
      workers = List.copyOf(workers);
    }
  }

  /**
   * This node's members of {@code generation} could not read the state that its group was to start
   * from; they hold none now.
   *
   * @param unread the node whose snapshot it was, {@code node} itself or one it fetched from; of no
   *     meaning when the state was read from storage
   */
  record RestoreFailed(NodeId node, Generation generation, NodeId unread, String problem)
      implements ToMaster {}

  /**
   * This node's shards of a step are where they were to go, or why not.
   *
   * @param to storage, or the memory of peers
   * @param problem empty when they are
   * @param passed the snapshot of this step was gone before the order came: a later step may do
   * @param newestSaved if it has passed, the step of this node's newest snapshot of files; else 0
   */
  record ShardsWritten(
      NodeId node,
      Generation generation,
      long step,
      ToAgent.Medium to,
      String problem,
      boolean passed,
      long newestSaved)
      implements ToMaster {
    /** Creates the report of a node whose snapshots are numbered as the job's steps are. */
    public ShardsWritten(
        NodeId node,
        Generation generation,
        long step,
        ToAgent.Medium to,
        String problem,
        boolean passed) {
      this(node, generation, step, to, problem, passed, 0);
    }
  }

  /**
   * What snapshots took from this node's members, told after the 4th, 8th, 16th and so on of a
   * generation: means since it was last told, of the slowest member. For a large state of a script,
   * an estimate comes first, and the count begins with the first snapshot.
   *
   * @param blockedNs by which one delayed the step after it
   * @param stepNs of a step
   */
  record SaveCost(NodeId node, Generation generation, long blockedNs, long stepNs)
      implements ToMaster {}

  /** A worker has changed how it works, not what comes of it: how, and why. For people. */
  record WorkerTuned(WorkerId worker, String text) implements ToMaster {}

  /** Passes on {@link dev.muster.protocol.local.FromWorker.Prelude}. */
  record PreludeRecorded(NodeId node, Generation generation, String text) implements ToMaster {}

  /** From the first node of a group, whenever the profile changes, and to each new master. */
  record Profiled(NodeId node, NodeProfile profile) implements ToMaster {}

  /** How many steps the training is to have in all, as a script says. For people. */
  record StepsPlanned(NodeId node, long steps) implements ToMaster {}

  /** See {@link dev.muster.protocol.local.FromWorker.Work}. */
  record WorkRate(NodeId node, double tokensPerSecond, double flopsPerSecond, String gpu)
      implements ToMaster {}

  /**
   * Answers {@link ToAgent.TimeGpus}.
   *
   * @param allReduceNs between all of them; 0 with one GPU
   */
  record GpusChecked(NodeId node, List<GpuTime> gpus, long allReduceNs) implements ToMaster {}

  /**
   * One GPU's quickest matmul, whose size depends on the model.
   *
   * @param right whether its result was
   */
  record GpuTime(int index, String uuid, String model, long matmulNs, boolean right) {}

  /**
   * Which members of {@code generation} hold the same part of its state.
   *
   * @param byRank number of the part, from 0
   */
  record PartsHeld(NodeId node, Generation generation, List<Integer> byRank) implements ToMaster {}

  /**
   * Where the time of steps went since this was last told, some seconds ago. For people: decides
   * nothing.
   *
   * @param ranks of this node that tell it
   * @param training of the node's costliest rank, since the group began
   */
  record StepTimes(NodeId node, Generation generation, List<RankTime> ranks, TrainingTime training)
      implements ToMaster {}

  /**
   * @param steps that the rank has made
   * @param spentNs on all of them, by {@link dev.muster.protocol.local.Activity#ordinal}
   */
  record RankTime(int rank, long steps, List<Long> spentNs) {}

  /**
   * Answer to {@link ToAgent.Salvage}.
   *
   * @param order its number
   * @param problem empty when all its shards are on storage
   */
  record Salvaged(NodeId node, long order, String problem) implements ToMaster {}

  /**
   * Answer to {@link ToAgent.CommitCheckpoint}.
   *
   * @param problem empty when it is committed; otherwise indefinite, it may be
   */
  record CheckpointCommitted(NodeId node, Generation generation, long step, String problem)
      implements ToMaster {}

  /**
   * The saved states that one node can read.
   *
   * @param damagedSteps of the checkpoints whose manifest cannot be read
   * @param storageProblem why the storage could not be listed; empty if it could
   */
  record Holdings(
      List<Snapshot> snapshots,
      List<Stored> stored,
      List<Long> damagedSteps,
      String storageProblem) {}

  /**
   * All ranks of this node wait for a saved state; answered by {@link ToAgent.StateChosen}.
   *
   * @param number of the question in this generation, from 1
   * @param sharded whether each rank reads its own part
   * @param holdings null once the question is answered
   * @param previous the newest answer that this node has had in this generation
   * @param unread the node whose snapshot could not be read: this one, or one that it fetched from
   * @param problem why this node could not read the state of that answer; else empty
   */
  record StatesHeld(
      NodeId node,
      Generation generation,
      int number,
      boolean sharded,
      @Nullable Holdings holdings,
      @Nullable ToAgent.StateChosen previous,
      NodeId unread,
      String problem)
      implements ToMaster {
    /** Returns whether the node has the answer, and repeats it to a master that may not know. */
    public boolean isAnswered() {
      return previous != null && previous.number() == number;
    }

    /** Returns the report that a node repeats once it has this answer. */
    public StatesHeld answered(ToAgent.StateChosen answer) {
      return new StatesHeld(node, generation, number, sharded, null, answer, node, "");
    }
  }

  /**
   * What a script's ranks have found before their training; answered by {@link
   * ToAgent.ResumeChosen}.
   *
   * @param step of the state that they have read, as the script counts; 0 without one
   * @param ownStep of the checkpoint from which the script would resume by itself; 0 without one
   * @param firstOwnStep the same when the run began; 0 without one, or if unknown
   * @param savedOwnSteps the newest step of each series of files that the script has saved
   * @param boundWorldSize at which alone the state loads; 0: at any
   * @param signs how this training differs from that of the state, and what the run has noted
   * @param misfit why this training cannot load the state; empty if it can
   * @param change says how the trainings differ, in case they do; follows "because"
   * @param holdings null unless the training has no snapshots, so that its ranks have read no state
   */
  record ResumeAsked(
      NodeId node,
      long ticket,
      long step,
      long ownStep,
      long firstOwnStep,
      List<Long> savedOwnSteps,
      int boundWorldSize,
      List<String> signs,
      String misfit,
      String change,
      @Nullable Holdings holdings)
      implements ToMaster {}

  /**
   * Answer to {@link ToAgent.ListCheckpoints}.
   *
   * @param stored this run's checkpoints, oldest first; of very many, the newest
   * @param problem empty when that is all; else why there may be others
   * @param starts the steps at which generations began, as far as the storage has recorded them
   * @param skipped the batches that the newest of them left out, as in {@link ToAgent.Form}
   * @param doubts as {@link ToAgent.RecordDoubts} has left them
   */
  record CheckpointsListed(
      NodeId node,
      List<Stored> stored,
      String problem,
      List<Stored> starts,
      List<Long> skipped,
      List<String> doubts)
      implements ToMaster {}

  /**
   * This node may see another checkpoint storage than the others, and answers {@link
   * ToAgent.CheckStorage}. Its first message after each welcome.
   */
  record StorageUnchecked(NodeId node) implements ToMaster {}

  /**
   * Answer to {@link ToAgent.CheckStorage}.
   *
   * @param place the folder or URI
   * @param identity equal for the nodes that share the storage
   * @param stored this run's checkpoints there, if they were asked for
   * @param problem why the node cannot write there; empty if it can
   */
  record StorageChecked(
      NodeId node, String check, String place, String identity, List<Stored> stored, String problem)
      implements ToMaster {}

  /**
   * A checkpoint on storage.
   *
   * @param generation of the group that made it
   * @param step the last one in it
   */
  record Stored(Generation generation, long step) {}

  /**
   * A rank has room for a range of the step that it computes; answered by {@link ToAgent.Lend}.
   * Says that all steps before are committed.
   *
   * @param request 0-based within the step; the same again after no answer came
   * @param samples in one epoch, as the worker's trainer says
   * @param globalBatch samples per step, likewise
   */
  record TakeRange(
      WorkerId worker, Generation generation, long step, int request, long samples, int globalBatch)
      implements ToMaster {}

  /**
   * About ranges of a dataset that is known by its name; answered by {@link ToAgent.DatasetReply}.
   *
   * @param asker a member of {@code generation}, or a consumer outside of all groups, see {@link
   *     WorkerId#consumer}
   * @param generation of a consumer: the one that lent the range it speaks of, {@link
   *     Generation#NONE} when it speaks of none
   * @param step that the member computes; says that all before are committed
   * @param request 0-based within the generation, of a consumer within its life; the same again
   *     after no answer came
   */
  record DatasetRequest(
      WorkerId asker,
      Generation generation,
      long step,
      int request,
      String dataset,
      DatasetVerb verb,
      String partition,
      long from,
      long to,
      String text)
      implements ToMaster {}

  /** What a {@link DatasetRequest} asks for. Offsets of a stream, or positions of an epoch. */
  enum DatasetVerb {
    /** A member says what the dataset is and what of it is done: {@code text}. */
    OPEN("open"),
    /** A partition of a stream is there up to {@code to}. */
    OFFER("offer"),
    /** The next range, of {@code to} at most. */
    TAKE("take"),
    /** A range that was taken and is not used. */
    GIVE_BACK("giveBack"),
    /** A member uses, in its step, what the consumer named in {@code text} holds. */
    CLAIM("claim"),
    /** A consumer lives. */
    RENEW("renew"),
    /** A consumer is gone; not answered. */
    LEAVE("leave");

    private final String word;

    DatasetVerb(String word) {
      this.word = word;
    }

    /** As the worker protocol has it. */
    public String word() {
      return word;
    }

    /** Empty: no such word. */
    public static Optional<DatasetVerb> of(String word) {
      return Arrays.stream(values()).filter(verb -> verb.word.equals(word)).findFirst();
    }
  }

  /**
   * Answer to {@link ToAgent.OpenStore}.
   *
   * @param endpoint HOST:PORT that all ranks of the group reach
   * @param problem empty when it is open
   */
  record StoreOpened(NodeId node, Generation generation, String endpoint, String problem)
      implements ToMaster {}

  /**
   * Some ranks have come to this node's store, and others have not. For people; told again, ever
   * more rarely, until all have come.
   *
   * @param missing ascending; empty when it cannot be told which
   * @param waiting what those that came wait for, in words; empty: nothing
   * @param sinceNs how long the store has been open
   */
  record RanksMissing(
      NodeId node,
      Generation generation,
      int joined,
      List<Integer> missing,
      String waiting,
      long sinceNs)
      implements ToMaster {}

  /**
   * Answer to {@link ToAgent.TryPeers}.
   *
   * @param unreached empty: all can be reached from this node
   */
  record PeersTried(NodeId node, long trial, List<Unreached> unreached) implements ToMaster {}

  /**
   * Nodes that cannot be reached for the same reason.
   *
   * @param problem as the operating system says it
   */
  record Unreached(String problem, List<NodeId> peers) {}

  /**
   * Answer to {@link ToAgent.TryNode}.
   *
   * @param workNs of a matrix product
   * @param right whether all products were
   * @param exchangeNs until the numbers of both nodes were added up; 0: they were not
   * @param problem why not; empty when they were
   */
  record NodeTried(
      NodeId node, long trial, long workNs, boolean right, long exchangeNs, String problem)
      implements ToMaster {}

  /**
   * Answer to {@link ToAgent.Knock}.
   *
   * @param number of the order
   * @param answered whether the host's kernel did
   */
  record Knocked(NodeId node, long number, boolean answered) implements ToMaster {}

  /**
   * Answer to {@link ToAgent.ReadOutput}.
   *
   * @param bytes none: nothing more was printed yet
   * @param problem why there are none; empty: there may be more
   */
  record OutputRead(NodeId node, long request, byte[] bytes, String problem) implements ToMaster {
    @Override
    public boolean equals(Object other) {
      return other instanceof OutputRead that
          && node.equals(that.node)
          && request == that.request
          && Arrays.equals(bytes, that.bytes)
          && problem.equals(that.problem);
    }

    @Override
    public int hashCode() {
      return Long.hashCode(request);
    }

    @Override
    public String toString() {
      return "OutputRead[%s request=%d bytes=%d %s]"
          .formatted(node, request, bytes.length, problem);
    }
  }

  /**
   * What a host and its devices say of themselves, told every few seconds. For people: decides
   * nothing.
   *
   * @param epochMillis by the clock of the host as this is sent
   * @param memoryBytes of the host
   * @param freeBytes of that, what programs could still take
   */
  record HostFigures(
      NodeId node,
      long epochMillis,
      long memoryBytes,
      long freeBytes,
      List<WorkerMemory> workers,
      List<Gpu> gpus)
      implements ToMaster {}

  /**
   * @param bytes in memory, those that it shares with others included
   */
  record WorkerMemory(WorkerId worker, long bytes) {}

  /**
   * What a GPU says; NaN and -1: it does not.
   *
   * @param busy share of the time in which it computes, 0 to 1
   * @param eccErrors that could not be corrected, since the driver was loaded
   * @param xid the newest error that the driver has logged; 0: none
   */
  record Gpu(
      int index,
      String name,
      double busy,
      double celsius,
      long memoryBytes,
      long usedBytes,
      long eccErrors,
      int xid) {}

  /**
   * GPUs that the job would use on this node have failed. Sent when they change, and after every
   * welcome.
   *
   * @param failed all of them, in words, such as {@code GPU 1 (Xid 48)}
   * @param sound how many are left: the node runs at most as many workers
   * @param killed the workers that the agent kills because of them
   */
  record GpusFailed(NodeId node, String failed, int sound, List<WorkerId> killed)
      implements ToMaster {}

  /** The agent refused an order of an older generation or master. */
  record Refused(NodeId node, Generation generation, Generation seen, String what)
      implements ToMaster {}

  /**
   * The node has been given notice, and waits for {@link ToAgent.Shutdown}. It is repeated to every
   * master, and a repetition can only bring the deadline forward.
   *
   * @param withinNs until the node is gone at the latest, or {@link #AS_A_STOP}
   */
  record Leaving(NodeId node, String reason, long withinNs) implements ToMaster {
    /** The node has as long as a run that stops: {@code muster.job.stop-within}. */
    public static final long AS_A_STOP = 0;

    /** For a notice without a deadline, such as an operator's. */
    public static final long UNHURRIED_NS = 600_000_000_000L;
  }

  /**
   * The node has chosen what carries snapshots between it and a peer on another host. Sent at the
   * first choice and at every change, for users.
   *
   * @param transport {@code aeron} or {@code tcp}
   */
  record TransportChosen(NodeId node, NodeId peer, String transport, String reason)
      implements ToMaster {}

  /**
   * A scheduler's or a cloud's warning about a node, without a deadline.
   *
   * @param failing whether the node is expected to fail soon; otherwise it may well outlast the run
   */
  record NodeRisk(NodeId node, String reason, boolean failing) {}

  /** Warnings that this node has found, also about others. Repeated while they are in force. */
  record NodesAtRisk(NodeId node, List<NodeRisk> risks) implements ToMaster {}

  /** The node cannot find out whether it is about to be taken away; said once, for users. */
  record NoticesFailed(NodeId node, String text) implements ToMaster {}

  /**
   * The training loss is NaN or infinite; told at the first such step and then seldom, and once
   * when it is a number again.
   *
   * @param step newest one known
   * @param since first one of those in a row
   * @param steps in a row; 0: it is a number again
   * @param total in this group, also of those before
   * @param loss as it prints
   */
  record LossNotFinite(
      WorkerId worker,
      Generation generation,
      long step,
      long since,
      long steps,
      long total,
      String loss)
      implements ToMaster {}

  /**
   * The ranks have found a silent failure. It may arrive more than once.
   *
   * @param worker the one that reports it
   * @param step at which it was found
   * @param kind one of the constants of {@link dev.muster.protocol.run.Anomaly}
   * @param ranks those that are blamed; empty if none can be
   * @param soundStep the newest step whose state is known to be untainted
   * @param text a sentence for the user
   * @param evidence the figures behind the finding
   */
  record Anomaly(
      WorkerId worker,
      Generation generation,
      long step,
      String kind,
      List<Integer> ranks,
      long soundStep,
      String text,
      Map<String, String> evidence)
      implements ToMaster {}

  /**
   * Which GPU each member on this node has. Sent when that changes, and after every welcome; never
   * by a node without GPUs.
   */
  record GpusAssigned(NodeId node, List<AssignedGpu> gpus) implements ToMaster {}

  /**
   * The GPU of one member.
   *
   * @param index as {@code nvidia-smi} numbers it
   */
  record AssignedGpu(WorkerId worker, int index, String uuid) {}

  /** From an agent that hosts gangs: a message to its controller. */
  record Gang(byte[] frame) implements ToMaster {
    @Override
    public boolean equals(Object other) {
      return other instanceof Gang gang && Arrays.equals(frame, gang.frame);
    }

    @Override
    public int hashCode() {
      return Arrays.hashCode(frame);
    }

    @Override
    public String toString() {
      return "Gang[bytes=" + frame.length + "]";
    }
  }
}
