package dev.muster.protocol.message;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.Nullable;
import dev.muster.protocol.RunId;
import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Revision;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;

/**
 * What the master orders. Every order that concerns a group carries its generation; agents refuse
 * older ones.
 */
public sealed interface ToAgent extends Message {

  /**
   * Answer to {@link ToMaster.Register}.
   *
   * @param masterIncarnation grows with every start of the master
   * @param leaseNs the agent stops its ranks when this long passes without a renewed lease
   */
  record Welcome(RunId run, long masterIncarnation, long leaseNs, long beatNs, JobSpec job)
      implements ToAgent {}

  /**
   * Answer to a {@link ToMaster.Register} that cannot be accepted: the agent exits, and the run
   * continues without it.
   *
   * @param reason what is wrong, and what the user can do
   */
  record Rejected(String reason) implements ToAgent {}

  /**
   * Another master leads; this one has no orders.
   *
   * @param leader HOST:PORT; empty: not known yet, wait here
   */
  record Elsewhere(String leader) implements ToAgent {}

  /**
   * Answer to the beat with this sequence; the lease counts from when that beat was sent, by the
   * agent's clock.
   *
   * @param generation the newest generation the master has formed or revoked
   * @param onlyNode whether the run has had no other node, and expects none
   */
  record Lease(long sequence, Generation generation, boolean onlyNode) implements ToAgent {}

  /**
   * A stop of the run was requested. It precedes the orders that save and end a managed script.
   *
   * @param signal that the script gets after Muster's save
   */
  record Interrupt(int signal) implements ToAgent {}

  /**
   * Start one worker, which joins groups later.
   *
   * @param firstWorldSize that the run began with, if its nodes differ in size; 0: as the job says
   */
  record Launch(WorkerId worker, int firstWorldSize) implements ToAgent {}

  /**
   * How the processes of a group meet whose members are stand-ins.
   *
   * @param restarts how many groups of the job have started their processes before
   * @param store as in {@link Place}
   */
  record Meeting(int restarts, String store) {}

  /**
   * Place of a plain command in its group: becomes RANK, LOCAL_RANK, WORLD_SIZE and so on. An agent
   * derives it from a {@link Form}. It has a wire id because earlier releases journaled it.
   *
   * @param restarts how many times the whole group was restarted
   * @param store HOST:PORT where its ranks meet; of port 0, or empty for this host: rank 0 serves
   *     it itself
   */
  record Place(
      Generation generation,
      int rank,
      int worldSize,
      int localRank,
      int localWorldSize,
      int groupRank,
      int groupWorldSize,
      int restarts,
      String store) {}

  /**
   * Serve the store at which the plain commands of a generation meet, on a port that no generation
   * before had; answered by {@link ToMaster.StoreOpened}. Closes that of an older one.
   *
   * @param hosts addresses of the other nodes of the group; empty: all ranks are on this one
   */
  record OpenStore(Generation generation, int worldSize, List<String> hosts) implements ToAgent {}

  /** The ranks of this generation are gone, or not heard of any more. */
  record CloseStore(Generation generation) implements ToAgent {}

  /**
   * Enter a group.
   *
   * @param startStep last committed step the group goes on from, 0 for a fresh start
   * @param sourceRank a member that passes the state of {@code startStep} on; -1 when none does
   * @param needState ranks that must take the state from the source, ascending
   * @param restore from where the source, or without one each rank in {@code needState}, reads the
   *     state first; null when the source holds it, or for a fresh start
   * @param hosts the machines of the members, in the order of their lowest ranks; empty: all share
   *     one machine's memory
   * @param saveEvery snapshots are made of steps that are multiples of it, until {@link SaveEvery}
   *     says otherwise; 0: none are
   * @param skipped {@link dev.muster.protocol.SkippedBatches#pairs}
   * @param keepers if the nodes share no storage, those that each write whole checkpoints;
   *     otherwise empty, and every node writes a share
   * @param checks settings that replace those of the job's checks in this group
   * @param meeting null unless the members are stand-ins, whose processes start with this order and
   *     ask for their state later
   */
  record Form(
      Group group,
      long startStep,
      int sourceRank,
      List<Integer> needState,
      @Nullable Restore restore,
      List<HostPart> hosts,
      int saveEvery,
      List<Long> skipped,
      List<NodeId> keepers,
      Map<String, String> checks,
      @Nullable Meeting meeting)
      implements ToAgent {

    /** From members that live, or afresh. */
    public Form(Group group, long startStep, int sourceRank, List<Integer> needState) {
      this(
          group,
          startStep,
          sourceRank,
          needState,
          null,
          List.of(),
          0,
          List.of(),
          List.of(),
          Map.of(),
          null);
    }

    /** Returns the same for stand-ins. */
    public Form meeting(Meeting at) {
      return new Form(
          group,
          startStep,
          sourceRank,
          needState,
          restore,
          hosts,
          saveEvery,
          skipped,
          keepers,
          checks,
          at);
    }

    /** The same, over these machines. */
    public Form over(List<HostPart> machines) {
      return new Form(
          group,
          startStep,
          sourceRank,
          needState,
          restore,
          machines,
          saveEvery,
          skipped,
          keepers,
          checks,
          meeting);
    }

    /** The same, with snapshots. */
    public Form saving(int every) {
      return new Form(
          group,
          startStep,
          sourceRank,
          needState,
          restore,
          hosts,
          every,
          skipped,
          keepers,
          checks,
          meeting);
    }

    /** The same, without these batches. */
    public Form without(SkippedBatches batches) {
      return new Form(
          group,
          startStep,
          sourceRank,
          needState,
          restore,
          hosts,
          saveEvery,
          batches.pairs(),
          keepers,
          checks,
          meeting);
    }

    /** The same, with whole checkpoints on these nodes. */
    public Form keptBy(List<NodeId> nodes) {
      return new Form(
          group,
          startStep,
          sourceRank,
          needState,
          restore,
          hosts,
          saveEvery,
          skipped,
          nodes,
          checks,
          meeting);
    }

    /** Returns the same with settings that replace those of the job's checks. */
    public Form checking(Map<String, String> changed) {
      return new Form(
          group,
          startStep,
          sourceRank,
          needState,
          restore,
          hosts,
          saveEvery,
          skipped,
          keepers,
          changed,
          meeting);
    }

    /** Whether {@code rank} must take the state from the source. */
    public boolean needsState(int rank) {
      return Collections.binarySearch(needState, rank) >= 0;
    }
  }

  /**
   * The members of a group on one machine: those of these nodes.
   *
   * @param nodes in the order of their first ranks; the first one names the part
   * @param leader HOST:PORT where its lowest rank is reached; empty: nowhere
   */
  record HostPart(List<NodeId> nodes, String leader) {
    public String name() {
      return nodes.getFirst().name();
    }
  }

  /**
   * A state that no member holds any more.
   *
   * @param generation of the group that saved it
   */
  record Restore(Medium from, Generation generation) {}

  /** Where a saved state lies. */
  enum Medium {
    /** snapshots in the memory of hosts */
    MEMORY,
    /** a committed checkpoint */
    STORAGE
  }

  /**
   * From now on snapshots are made of steps that are multiples of {@code steps}. One of the former
   * interval and this one is a multiple of the other, so those of the longer one are made by all,
   * also while some have not heard it.
   */
  record SaveEvery(Generation generation, int steps) implements ToAgent {}

  /**
   * Write the snapshots of a step that is still to come to storage; answered by {@link
   * ToMaster.ShardsWritten}.
   */
  record Persist(Generation generation, long step) implements ToAgent {}

  /**
   * Push the snapshots of a step that is still to come to these peers; answered by {@link
   * ToMaster.ShardsWritten}.
   *
   * @param peers none: this node has nobody to push to
   * @param completed unused; the schemas in stored journals name it
   */
  record Copy(Generation generation, long step, List<Peer> peers, int completed)
      implements ToAgent {
    public Copy(Generation generation, long step, List<Peer> peers) {
      this(generation, step, peers, 0);
    }
  }

  /**
   * Overwrite neither snapshots nor copies of these two steps. It replaces the order before it.
   *
   * @param copied the newest state that has reached the peers of all nodes; of step 0 if this
   *     master knows of none, and then the one that the node knows stays
   * @param sending the step of this generation that is on its way there; 0: none
   */
  record HoldSnapshots(Generation generation, ToMaster.Stored copied, long sending)
      implements ToAgent {}

  /**
   * Where snapshots can be pushed and fetched.
   *
   * @param address HOST:PORT
   */
  record Peer(NodeId node, String address) {}

  /**
   * Connect to each of these, to see whether it can be reached from here; this node itself may be
   * among them. Answered by {@link ToMaster.PeersTried}.
   *
   * @param trial number of the answer
   */
  record TryPeers(long trial, List<Peer> peers) implements ToAgent {}

  /**
   * Multiply matrices, then add numbers up with another node, to see whether this one is fit to
   * train. Answered by {@link ToMaster.NodeTried} within some seconds.
   *
   * @param trial number of the answer
   * @param partner need not be tried itself
   */
  record TryNode(long trial, Peer partner) implements ToAgent {}

  /** Time the node's GPUs, once. A node whose GPUs are absent or in use does not answer. */
  record TimeGpus() implements ToAgent {}

  /**
   * Before the {@link Form} of {@code generation} is passed on: fetch these snapshots, which its
   * local members are to restore from.
   *
   * @param generation {@link Generation#NONE}: at once, for a group that has yet to form
   * @param savedBy generation of the group that saved them
   * @param shards of how many they are some
   */
  record Fetch(
      Generation generation, Generation savedBy, long step, int shards, List<ShardAt> wanted)
      implements ToAgent {
    /** Returns the same order, for which no group waits. */
    public Fetch early() {
      return new Fetch(Generation.NONE, savedBy, step, shards, wanted);
    }
  }

  /**
   * Answer to {@link ToMaster.StatesHeld}.
   *
   * @param state null: there is none to read
   * @param step of that state; without one, of the newest state that has failed, or 0
   * @param sourceRank reads a replicated state for all
   * @param unstored whether storage lacks the state, and the ranks' own snapshots have it
   * @param fetch what this node needs first; null: nothing
   */
  record StateChosen(
      Generation generation,
      int number,
      @Nullable Restore state,
      long step,
      int sourceRank,
      boolean unstored,
      @Nullable Fetch fetch)
      implements ToAgent {
    /** Returns the same for a node that has to fetch this first. */
    public StateChosen after(Fetch first) {
      return new StateChosen(generation, number, state, step, sourceRank, unstored, first);
    }
  }

  /**
   * Answer to {@link ToMaster.ResumeAsked}.
   *
   * @param hasOwn whether the script's own checkpoint may take the place of the state. Ranks repeat
   *     it when their load fails, since that report is journaled and the question is not
   */
  record ResumeChosen(long ticket, Resume resume, String reason, boolean hasOwn)
      implements ToAgent {}

  /** Where a script's training continues. */
  enum Resume {
    /** From the state that its ranks have read. A reason is a warning for the user. */
    STATE,
    /** From the script's own checkpoint. */
    OWN,
    /** At step 0, since nothing was saved. */
    START,
    /** As the script says, since the state belongs to another of its trainings. */
    ANOTHER,
    /** In a later group, which has the world size of the state. */
    SIZE,
    /** Nowhere: the ranks exit, and the run ends with the reason. */
    REFUSE
  }

  /** A shard, and a node that holds it. */
  record ShardAt(int shard, Peer holder) {}

  /**
   * All shards of a checkpoint are written: make it one. Answered by {@link
   * ToMaster.CheckpointCommitted}.
   *
   * @param shards how many there are
   */
  record CommitCheckpoint(Generation generation, long step, int shards) implements ToAgent {}

  /**
   * The job ends: write these shards of a state in this node's memory to storage; answered by
   * {@link ToMaster.Salvaged}.
   *
   * @param order number of the answer
   * @param savedBy generation of the group that saved it
   * @param shards of how many they are some
   * @param commits the one shard is the whole checkpoint, which this node commits in its storage
   */
  record Salvage(
      long order, Generation savedBy, long step, int shards, List<Cut> cuts, boolean commits)
      implements ToAgent {}

  /**
   * A shard to write, and the snapshot that it is taken from.
   *
   * @param shard 0-based place among the shards of the checkpoint
   * @param snapshot place of the snapshot, the same one; any where each snapshot is the whole state
   */
  record Cut(int shard, int snapshot) {}

  /**
   * Find out whether another host is there, however busy its processes are: its kernel answers.
   * Answered by {@link ToMaster.Knocked} within half a second.
   *
   * @param number of the answer
   * @param door HOST:PORT, as that host's agent has registered it
   */
  record Knock(long number, String door) implements ToAgent {}

  /**
   * Lets the processes of a node without ranks run their script up to training.
   *
   * @param text from {@link ToMaster.PreludeRecorded}; empty withdraws the offer
   */
  record OfferPrelude(String text) implements ToAgent {}

  /** Lets a node without ranks prepare for ranks like those that train. */
  record ExpectRanks(NodeProfile profile) implements ToAgent {}

  /** Another node has just reported {@link ToMaster.Progressing}: ranks that wait are excused. */
  record OthersProgress(Generation generation) implements ToAgent {}

  /**
   * Find out which checkpoint storage this node sees; answered by {@link ToMaster.StorageChecked}.
   *
   * @param check only answers to the same check can be compared
   * @param lists whether the answer is to name the checkpoints
   */
  record CheckStorage(String check, boolean lists) implements ToAgent {}

  /** Look what is on storage; answered by {@link ToMaster.CheckpointsListed}. */
  record ListCheckpoints() implements ToAgent {}

  /**
   * Answer to {@link ToMaster.TakeRange}.
   *
   * @param from first position within the epoch's order
   * @param count of samples; 0: the step has none left
   * @param problem empty, or why this worker will never get any
   */
  record Lend(
      WorkerId worker,
      Generation generation,
      long step,
      int request,
      long epoch,
      long from,
      int count,
      String problem)
      implements ToAgent {}

  /**
   * Answer to {@link ToMaster.DatasetRequest}.
   *
   * @param generation the group that the range is lent within
   * @param from first offset or position
   * @param to behind the last one; {@code from}: nothing
   * @param text the dataset's definition
   * @param problem empty, or why not
   */
  record DatasetReply(
      WorkerId asker,
      Generation generation,
      int request,
      String partition,
      long from,
      long to,
      String text,
      String problem)
      implements ToAgent {}

  /**
   * Let no member commit any further in {@code generation} or an older one; answered by {@link
   * ToMaster.Revoked}.
   */
  record Revoke(Generation generation, String reason) implements ToAgent {}

  /**
   * Members begin no further step, so that all come to stand after the same one; answered by {@link
   * ToMaster.Halted}, or by {@link ToMaster.Revoked} where the generation is over.
   *
   * @param regroups the job continues in another group
   * @param lastStep members may still begin steps up to this one; or {@link #UNKNOWN}
   * @param leavingRanks after the last step they pass their own state to the other hosts
   */
  record Halt(Generation generation, boolean regroups, long lastStep, List<Integer> leavingRanks)
      implements ToAgent {
    /** No last step is named. */
    public static final long UNKNOWN = -1;

    /** Before the end of the job. */
    public Halt(Generation generation) {
      this(generation, false, UNKNOWN, List.of());
    }
  }

  /**
   * The job ends with this generation, which is revoked as by {@link Revoke}, and answered
   * likewise. Then save what its members hold in this node's memory; answered by {@link
   * ToMaster.LastSaved}.
   */
  record SaveLast(Generation generation, String reason) implements ToAgent {}

  /**
   * End one worker process: SIGTERM, grace, SIGKILL, on its process group; 0 grace is SIGKILL at
   * once.
   */
  record Kill(WorkerId worker, long graceNs, String reason) implements ToAgent {}

  /**
   * These GPUs have computed wrongly. The agent treats those that it has as failed, and answers
   * with {@link ToMaster.GpusFailed}.
   */
  record BarGpus(List<String> uuids) implements ToAgent {
    /** The fault under which such a GPU is reported. */
    public static final String FAULT = "wrong results";
  }

  /**
   * What this generation and earlier ones have saved after the step is wrong. The agent records
   * that beside the checkpoints, for masters that begin without a journal.
   */
  record DiscardStates(Generation generation, long soundStep) implements ToAgent {}

  /** The reasons why the trained state is in doubt, which the agent records likewise. */
  record RecordDoubts(List<String> doubts) implements ToAgent {}

  /**
   * Start workers with this revision from now on. It also follows each welcome of a reloaded run.
   *
   * @param outdated workers that are asked to exit, as at the end of a run
   */
  record Reload(Revision revision, List<WorkerId> outdated) implements ToAgent {}

  /**
   * End all workers, then the agent.
   *
   * @param graceNs {@link #AS_LONG_AS_THEY_LIVE}: members that have made the last step are told so,
   *     and end by themselves, since a script may have work behind it; the others have the job's
   * @param keepsSnapshots they stay in the host's memory: storage does not have what is in them
   * @param signal by which plain commands are asked to end
   * @param end of the run; null: only this node leaves
   */
  record Shutdown(
      long graceNs, String reason, boolean keepsSnapshots, int signal, @Nullable RunEnd end)
      implements ToAgent {
    public static final long AS_LONG_AS_THEY_LIVE = Long.MAX_VALUE;
    public static final int SIGTERM = 15;

    /** Whose snapshots are of no use any more. */
    public Shutdown(long graceNs, String reason) {
      this(graceNs, reason, false, SIGTERM, null);
    }
  }

  /**
   * How the run ends, which is how every node's agent exits.
   *
   * @param settled false while a rank can still fail after its last step: the agent stays until
   *     another {@link Shutdown} settles it
   */
  record RunEnd(int exitCode, boolean settled) {}

  /**
   * Somebody wants to see what a worker printed on this host; answered by {@link
   * ToMaster.OutputRead}. No decision of the agent.
   *
   * @param errors of its standard error; otherwise of its standard output
   * @param from first byte
   */
  record ReadOutput(long request, WorkerId worker, boolean errors, long from) implements ToAgent {}

  /**
   * Somebody wants to see where a worker's threads are; answered by {@link ToMaster.OutputRead}. No
   * decision of the agent.
   */
  record ReadStack(long request, WorkerId worker) implements ToAgent {}

  /** For an agent that hosts gangs: a message of its controller, which no master sends. */
  record Gang(byte[] frame) implements ToAgent {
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
