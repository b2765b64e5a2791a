package dev.muster.protocol.local;

import dev.muster.protocol.Nullable;
import java.util.List;
import java.util.Map;

/**
 * What an agent tells a worker process over the Unix socket; see docs/internals/worker-protocol.md.
 */
public sealed interface ToWorker extends LocalMessage {

  /**
   * Answer to hello.
   *
   * @param controlPage path of this worker's {@link ControlPage}
   * @param segmentDirectory where groups of this host keep their shared memory
   * @param sampleLog path of the file this worker appends its delivered samples to
   * @param snapshots folders of this node's snapshots: in shared memory, and on disk for when that
   *     is too small; empty: none are made
   * @param checkpoints folder of the checkpoints on storage; empty: there are none
   * @param data {@link #LEASED} when the ranks take ranges of each step; null is the same as {@link
   *     #STEP}
   * @param rangeSize most samples of such a range; null: only the master knows
   * @param listen address at which this worker is to accept ranks of other hosts, at any port;
   *     null: it is not
   * @param ranksKey what these prove themselves with, hex; null without {@code listen}
   * @param identity file with what this worker shows of itself to these, in TLS; it is renewed.
   *     Null: connections to other hosts are not encrypted
   * @param gpus {@code nccl} or {@code auto} when groups move tensors of GPUs, as in the job; null
   *     is the same as {@code off}
   * @param checks {@link dev.muster.protocol.job.TrainingChecks#toMap}; null means no checks
   */
  record Welcome(
      int version,
      String run,
      String controlPage,
      String segmentDirectory,
      String sampleLog,
      long seed,
      long steps,
      long sharedBytesPerRank,
      Map<String, String> settings,
      List<String> snapshots,
      String checkpoints,
      @Nullable String data,
      @Nullable Integer rangeSize,
      @Nullable String listen,
      @Nullable String ranksKey,
      @Nullable String gpus,
      @Nullable String identity,
      @Nullable Map<String, String> checks)
      implements ToWorker {
    public static final String STEP = "step";
    public static final String LEASED = "leased";

    /** Without snapshots. */
    public Welcome(
        int version,
        String run,
        String controlPage,
        String segmentDirectory,
        String sampleLog,
        long seed,
        long steps,
        long sharedBytesPerRank,
        Map<String, String> settings) {
      this(
          version,
          run,
          controlPage,
          segmentDirectory,
          sampleLog,
          seed,
          steps,
          sharedBytesPerRank,
          settings,
          List.of(),
          "",
          STEP,
          null,
          null,
          null,
          null,
          null,
          null);
    }

    public boolean leased() {
      return LEASED.equals(data);
    }
  }

  /**
   * Enter a group; see {@code ToAgent.Form}. Supersedes any older one.
   *
   * @param restoreFrom {@link #MEMORY} or {@link #STORAGE}: the source rank, or without one each
   *     rank in {@code needState}, reads the state of {@code startStep} there first; null: nowhere
   * @param restoreGeneration of the group that saved it
   * @param saveEvery save a snapshot at multiples of it, and at the last step; 0: this worker saves
   *     none
   * @param shard 0-based number of this worker's snapshot among the {@code shards} of a step
   * @param hosts names of the hosts that the group spans, in the order of their lowest ranks; null:
   *     all ranks are on this host
   * @param leaders HOST:PORT where the lowest rank of each host accepts ranks of other hosts
   * @param hostOf index in {@code hosts} by rank
   * @param device number of the GPU that this member is to use, no other member of this node's has
   *     it; null: the job's groups use none
   * @param skipped batches that are left out: a step, how many behind it, and so on; null: none
   * @param mesh the layout of this group, as the setting of that name has it; null: that one
   * @param checks settings that replace those of {@link Welcome#checks} in this group; null: none
   */
  record Form(
      long generation,
      int rank,
      int worldSize,
      int localRank,
      long startStep,
      int sourceRank,
      List<Integer> needState,
      @Nullable String restoreFrom,
      long restoreGeneration,
      int saveEvery,
      int shard,
      int shards,
      @Nullable List<String> hosts,
      @Nullable List<String> leaders,
      @Nullable List<Integer> hostOf,
      @Nullable Integer device,
      @Nullable List<Long> skipped,
      @Nullable String mesh,
      @Nullable Map<String, String> checks)
      implements ToWorker {
    public static final String MEMORY = "memory";
    public static final String STORAGE = "storage";

    /** From members that live, or afresh; without snapshots. */
    public Form(
        long generation,
        int rank,
        int worldSize,
        int localRank,
        long startStep,
        int sourceRank,
        List<Integer> needState) {
      this(
          generation,
          rank,
          worldSize,
          localRank,
          startStep,
          sourceRank,
          needState,
          null,
          0,
          0,
          0,
          0,
          null,
          null,
          null,
          null,
          null,
          null,
          null);
    }

    /** The same group, over several hosts. */
    public Form over(List<String> names, List<String> endpoints, List<Integer> hostByRank) {
      return with(names, endpoints, hostByRank, device, skipped, mesh, checks);
    }

    /** The same, with a GPU for this member. */
    public Form on(int gpu) {
      return with(hosts, leaders, hostOf, gpu, skipped, mesh, checks);
    }

    /** The same, without these batches; none: null. */
    public Form without(List<Long> batches) {
      return with(hosts, leaders, hostOf, device, batches.isEmpty() ? null : batches, mesh, checks);
    }

    /** The same in another layout than the job's own; null: in that. */
    public Form in(String layout) {
      return with(hosts, leaders, hostOf, device, skipped, layout, checks);
    }

    /** Returns the same with settings that replace those of {@link Welcome#checks}. */
    public Form checking(Map<String, String> changed) {
      return with(
          hosts, leaders, hostOf, device, skipped, mesh, changed.isEmpty() ? null : changed);
    }

    private Form with(
        List<String> names,
        List<String> endpoints,
        List<Integer> hostByRank,
        Integer gpu,
        List<Long> batches,
        String layout,
        Map<String, String> changedChecks) {
      return new Form(
          generation,
          rank,
          worldSize,
          localRank,
          startStep,
          sourceRank,
          needState,
          restoreFrom,
          restoreGeneration,
          saveEvery,
          shard,
          shards,
          names,
          endpoints,
          hostByRank,
          gpu,
          batches,
          layout,
          changedChecks);
    }
  }

  /**
   * Another interval of {@link Form#saveEvery}. Ranks that save together change it together, at a
   * save; until all have heard, none does.
   */
  record SaveEvery(long generation, int steps) implements ToWorker {}

  /**
   * Answer to {@link FromWorker.Filled}: the next buffer may be reserved.
   *
   * @param problem null: the host's memory holds the state; or why not
   */
  record Kept(long generation, long step, @Nullable String problem) implements ToWorker {}

  /**
   * Answer to {@link FromWorker.Prepare}. The buffers may be mapped, but not written.
   *
   * @param file null if memory is short; the first snapshot then decides what to give up
   * @param offsets of each buffer in the file
   * @param sizes of each buffer, in bytes
   */
  record Prepared(@Nullable String file, List<Long> offsets, List<Long> sizes)
      implements ToWorker {}

  /**
   * Answer to {@link FromWorker.Reserve}.
   *
   * @param file null: there is no buffer; without a problem, only while all are being read
   * @param offset of the buffer in the file
   * @param dataOffset within the buffer, of what would follow the header in the state file
   */
  record Reserved(
      @Nullable String file, long offset, long bytes, long dataOffset, @Nullable String problem)
      implements ToWorker {}

  /**
   * Answer to {@link FromWorker.Persist}.
   *
   * @param problem empty: this worker's share is on storage, and once that is true of all the step
   *     is a checkpoint; or why not
   */
  record Persisted(long generation, long step, String problem) implements ToWorker {}

  /**
   * Answer to {@link FromWorker.FindState}, with the components of {@code ToAgent.StateChosen}.
   *
   * @param restoreFrom as in {@link Form}; null: there is no state to read
   */
  record StateFound(
      @Nullable String restoreFrom,
      long restoreGeneration,
      long step,
      int sourceRank,
      boolean unstored)
      implements ToWorker {}

  /**
   * Answer to {@link FromWorker.ChooseResume}.
   *
   * @param decision a {@code ToAgent.Resume} in lower case
   */
  record ResumeChosen(String decision, String reason, boolean hasOwn) implements ToWorker {}

  /**
   * Answer to {@link FromWorker.Note}.
   *
   * @param text null unless a note was read and found
   * @param problem null unless the storage has failed
   */
  record Noted(@Nullable String text, @Nullable String problem) implements ToWorker {}

  /**
   * Answer to {@link FromWorker.Recall}.
   *
   * @param problem empty: the worker has received the state; or why not
   */
  record Recalled(long generation, long step, String problem) implements ToWorker {}

  /**
   * The generation is over (its group is already revoked in shared memory); unwind and answer
   * {@code left}.
   */
  record Revoke(long generation, String reason) implements ToWorker {}

  /**
   * Answer to {@link FromWorker.TakeRange}.
   *
   * @param from first position within the epoch's order
   * @param count of samples; 0: the step has none left
   * @param problem empty, or why this worker will never get any
   */
  record Range(
      long generation, long step, int request, long epoch, long from, int count, String problem)
      implements ToWorker {}

  /**
   * Answer to {@link FromWorker.DatasetRequest}.
   *
   * @param generation the group that the range is lent within
   * @param request whose answer it is
   * @param from first offset or position
   * @param to behind the last one; {@code from}: nothing
   * @param text the dataset's definition
   * @param problem empty, or why not
   */
  record DatasetReply(
      long generation,
      int request,
      String partition,
      long from,
      long to,
      String text,
      String problem)
      implements ToWorker {}

  /**
   * Begin no further step in this generation: all members come to stand after the same one. What
   * follows is its end. Answered by {@link FromWorker.Halted}.
   *
   * @param regroups true: the job continues in another group
   * @param lastStep steps up to this one are still to be made, since some member has begun it
   * @param leavingRanks after the last step they pass their own state to the other hosts
   */
  record Halt(
      long generation,
      @Nullable Boolean regroups,
      @Nullable Long lastStep,
      @Nullable List<Integer> leavingRanks)
      implements ToWorker {
    /** Before the end of the job. */
    public Halt(long generation) {
      this(generation, null, null, null);
    }
  }

  /**
   * The job ends, and this group has: save the state that you hold in the host's memory. Answered
   * by {@link FromWorker.LastSaved}.
   *
   * @param shard as {@link Form} has it; of a state that is spread over ranks each goes by the form
   *     that it entered last
   */
  record SaveLast(long generation, int shard, int shards) implements ToWorker {}

  /** For a device of gangs: messages of {@code worker.gang.line}, each in Base64. */
  record Gang(List<String> frames) implements ToWorker {}

  /**
   * Only to scripts.
   *
   * @param alone true: only this worker has got the signal, and its script is to handle it now;
   *     false: the run is being stopped, and the script gets the signal after Muster's save
   */
  record Interrupt(int signal, boolean alone) implements ToWorker {}

  /** Leave at the next step boundary and exit with 0. */
  record Stop(String reason) implements ToWorker {}
}
