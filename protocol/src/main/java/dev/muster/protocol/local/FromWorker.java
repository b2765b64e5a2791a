package dev.muster.protocol.local;

import dev.muster.protocol.Nullable;
import java.util.List;
import java.util.Map;

/**
 * What a worker process tells its agent over the Unix socket; see
 * docs/internals/worker-protocol.md.
 */
public sealed interface FromWorker extends LocalMessage {

  /**
   * First message.
   *
   * @param version of this protocol, {@link LocalMessage#VERSION}
   * @param worker its id, from MUSTER_WORKER
   * @param token from MUSTER_TOKEN; wrong: the connection is closed
   * @param stepThreadId kernel thread id of the step thread, 0 if unknown
   */
  record Hello(int version, String worker, String token, long pid, long stepThreadId)
      implements FromWorker {}

  /**
   * Libraries are loaded, the trainer is built: it can join a group.
   *
   * @param unit what its throughput counts, for example {@code tokens}
   * @param state {@link #SHARDED} when this worker holds a part of the state only; null is the same
   *     as {@link #REPLICATED}
   * @param endpoint HOST:PORT where ranks of other hosts reach this one; null: nowhere
   * @param atEnd {@link #SAVES} when it obeys {@link ToWorker.Halt} and {@link ToWorker.SaveLast};
   *     null: it knows neither, and is not sent them
   */
  record Ready(
      String unit, @Nullable String state, @Nullable String endpoint, @Nullable String atEnd)
      implements FromWorker {
    public static final String SHARDED = "sharded";
    public static final String REPLICATED = "replicated";
    public static final String SAVES = "saves";

    public boolean sharded() {
      return SHARDED.equals(state);
    }

    public boolean savesAtEnd() {
      return SAVES.equals(atEnd);
    }
  }

  record Joined(long generation) implements FromWorker {}

  record Restored(long generation, long step) implements FromWorker {}

  /**
   * First committed step of a generation, the last one if none was left; later ones show in the
   * control page only. A script that is restarted as a whole sends step 0 when it begins, and the
   * first step that it reports after that.
   */
  record Stepped(long generation, long step) implements FromWorker {}

  /** How many steps the training is to have in all; of a script that alone knows it. */
  record Planned(long steps) implements FromWorker {}

  /** From a device of gangs; see {@link ToWorker.Gang}. */
  record Gang(List<String> frames) implements FromWorker {}

  /**
   * How fast the group trains, by its framework's count; from rank 0. An unknown figure is 0.
   *
   * @param tokensPerSecond of all ranks
   * @param flopsPerSecond that the model needs, for one GPU
   * @param gpu its name if it multiplies in 16 bits, for which its peak rate is known; else empty
   */
  record Work(Double tokensPerSecond, Double flopsPerSecond, String gpu) implements FromWorker {}

  /**
   * Which ranks hold the same part of a sharded state, told by one of them. Its members can give a
   * new one the part that it lacks.
   *
   * @param byRank number of the part, from 0
   */
  record Parts(long generation, List<Integer> byRank) implements FromWorker {}

  /**
   * A snapshot of this step is complete in the host's memory.
   *
   * @param blockedNs by which it delayed the step after it; null: not measured, then the interval
   *     stays as it is
   * @param stepNs of a step; null likewise
   */
  record Saved(long generation, long step, @Nullable Long blockedNs, @Nullable Long stepNs)
      implements FromWorker {
    /**
     * Least share of a copy that counts, as one part in so many: also one that is hidden takes
     * processor and memory from the step beside it. A convention, the same as for rounds to
     * storage.
     */
    private static final int SEEN_SHARE = 20;

    /**
     * By how much a save delays training.
     *
     * @param waitedNs in which the step thread did nothing else
     * @param copyNs of the copy, hidden or not
     */
    public static long blockedNs(long waitedNs, long copyNs) {
      return Math.max(waitedNs, copyNs / SEEN_SHARE);
    }
  }

  /**
   * Has room for a range of this step; answered by {@link ToWorker.Range}.
   *
   * @param request 0-based within the step; may be asked again when no answer comes
   * @param samples in one epoch
   * @param globalBatch samples per step over all ranks
   */
  record TakeRange(long generation, long step, int request, long samples, int globalBatch)
      implements FromWorker {}

  /**
   * About ranges of a dataset that is known by its name; answered by {@link ToWorker.DatasetReply}.
   *
   * @param generation of the group; 0 from a consumer outside of it
   * @param step that the worker computes; 0 from a consumer
   * @param request 0-based within the generation, of a consumer within its connection; may be asked
   *     again when no answer comes
   * @param verb what it asks for, see docs/internals/worker-protocol.md
   * @param text what goes with the verb
   */
  record DatasetRequest(
      long generation,
      long step,
      int request,
      String dataset,
      String verb,
      String partition,
      long from,
      long to,
      String text)
      implements FromWorker {}

  /**
   * A snapshot that was due is not there and does not come. Told of the first such step of a
   * generation, after which this worker tries no other, and of the last step of the training.
   */
  record SaveFailed(long generation, long step, String problem) implements FromWorker {}

  /**
   * What the first snapshot of a large state is expected to cost, sent before it is due.
   *
   * @param stepNs of a step
   */
  record Estimate(long generation, long blockedNs, long stepNs) implements FromWorker {}

  /**
   * Asks for all snapshot buffers ahead of the first {@link Reserve}, whose other components it
   * shares. Answered by {@link ToWorker.Prepared}.
   *
   * @param bytes of the tensors, with room for their table
   */
  record Prepare(
      long generation,
      long bytes,
      int savers,
      boolean hasReplicas,
      boolean onGpu,
      long keepFreeBytes,
      @Nullable String gpuAddress)
      implements FromWorker {}

  /**
   * Asks for a snapshot buffer for the tensors that the header of the {@link
   * LocalMessage#stateFile} lists. Answered by {@link ToWorker.Reserved}.
   *
   * @param savers ranks of this host that save about as much
   * @param hasReplicas whether other ranks of a group that trains hold the same state
   * @param last whether no step follows in this group
   * @param keeps generation and step of the newest snapshot that all ranks have, which is
   *     overwritten only if it has the only buffer; null: any may be
   * @param keepFreeBytes of the host's memory, for each saver; a recovery loads per-rank state
   *     there
   * @param gpuAddress the PCI address of the GPU that copies into the buffer; null: none or unknown
   */
  record Reserve(
      long generation,
      long step,
      int shard,
      int shards,
      int savers,
      boolean hasReplicas,
      boolean onGpu,
      boolean last,
      @Nullable List<Long> keeps,
      @Nullable Long keepFreeBytes,
      @Nullable String gpuAddress)
      implements FromWorker {}

  /** The snapshots of this rank are its framework's files; see {@code ToMaster.SavesFiles}. */
  record SavesFiles(
      long generation,
      long step,
      @Nullable List<Integer> worldSizes,
      String reason,
      boolean durable)
      implements FromWorker {}

  /**
   * The reserved buffer holds the state. The agent completes the snapshot, as if this worker had
   * {@link Saved} it. Answered by {@link ToWorker.Kept}.
   *
   * @param blockedNs by which it delayed the step after it
   */
  record Filled(long generation, long step, long blockedNs, long stepNs, boolean onGpu)
      implements FromWorker {}

  /**
   * A rank that is restarted with all others: the snapshot that was made last of its {@link Filled}
   * is to go to storage. Answered by {@link ToWorker.Persisted}.
   *
   * @param optional true: the script has not asked for it, so a failure does not fail the run
   * @param last true: the ranks stop after it, so the script needs no room for saves of its own
   * @param stateBytes of the snapshots of all ranks; null: unknown
   */
  record Persist(
      long generation,
      long step,
      @Nullable Boolean optional,
      @Nullable Boolean last,
      @Nullable Long stateBytes)
      implements FromWorker {}

  /**
   * Asks for the saved state that this rank is to read. All ranks of the group ask together.
   * Answered by {@link ToWorker.StateFound}.
   *
   * @param sharded whether each rank reads its own part
   * @param problem why this rank could not read the state of the last answer; else empty
   */
  record FindState(long generation, boolean sharded, String problem) implements FromWorker {}

  /**
   * Asks where training continues; one rank asks for all. The components are those of {@code
   * ToMaster.ResumeAsked}. Answered by {@link ToWorker.ResumeChosen}.
   */
  record ChooseResume(
      long generation,
      long step,
      long ownStep,
      long firstOwnStep,
      List<Long> savedOwnSteps,
      int boundWorldSize,
      List<String> signs,
      String misfit,
      String change)
      implements FromWorker {}

  /**
   * Writes or reads a note beside the checkpoints of a named run. Answered by {@link
   * ToWorker.Noted}.
   *
   * @param text null: the note is read
   */
  record Note(String name, @Nullable String text) implements FromWorker {}

  /**
   * Wants the state that the {@link ToWorker.Form} names. Answered by {@link ToWorker.Recalled}.
   *
   * @param restoreFrom and the others: as the form has them
   * @param ring the Unix socket on which the worker waits for the tensors
   * @param whole names of tensors that are wanted whole, where there are any, beside the parts that
   *     its {@link LocalMessage#stateFile} asks for; null: all tensors are, and there is no such
   *     file
   * @param prefixes instead, of a state of files: the tensors whose names begin with one of these
   */
  record Recall(
      long generation,
      long startStep,
      String restoreFrom,
      long restoreGeneration,
      String ring,
      @Nullable List<String> whole,
      @Nullable List<String> prefixes)
      implements FromWorker {}

  /**
   * What the group was to start from cannot be read; this worker holds no state and has ended the
   * group.
   */
  record RestoreFailed(long generation, String problem) implements FromWorker {}

  /**
   * Answer to {@link ToWorker.Halt}: at once, and again when the newest step begun is applied.
   *
   * @param begunStep no other is begun in this generation
   * @param stands true: the last step that was named is complete, with its tail
   */
  record Halted(long generation, long begunStep, long appliedStep, @Nullable Boolean stands)
      implements FromWorker {}

  /**
   * Answer to {@link ToWorker.SaveLast}.
   *
   * @param step that this worker holds, -1: none
   * @param problem null: the host's memory has its state; or why not
   */
  record LastSaved(long generation, long step, @Nullable String problem) implements FromWorker {}

  /**
   * Somebody has asked this process to end. It goes on: when the whole job was asked, the agent
   * hears of it, too, and what this worker holds is saved; otherwise the agent ends it.
   *
   * @param signal its number
   * @param handled true if its script handles the signal; the agent then answers with {@link
   *     ToWorker.Interrupt} instead of ending the worker
   */
  record Signalled(int signal, @Nullable Boolean handled) implements FromWorker {}

  /** The script has been given the signal of a stop, and its grace period begins. */
  record Handling(int signal) implements FromWorker {}

  /**
   * Unwound after a revoke.
   *
   * @param appliedStep the state it holds; -1: none
   * @param askedStep newest step that other members may hold: they wait for this one before each;
   *     null: they do not
   */
  record Left(long generation, long appliedStep, @Nullable Long askedStep) implements FromWorker {}

  /** The user's code threw; the process exits with 1 right after. */
  record Failed(long generation, long step, String error) implements FromWorker {}

  /**
   * @param loss final held-out loss; null if there is none (JSON has no NaN)
   */
  record Finished(
      long generation,
      long step,
      @Nullable Double loss,
      String parametersDigest,
      List<String> report)
      implements FromWorker {}

  /**
   * The training loss is NaN or infinite, or a number again; see {@code ToMaster.LossNotFinite}.
   */
  record LossNotFinite(long generation, long step, long since, long steps, long total, String loss)
      implements FromWorker {}

  /** The ranks have found a silent failure; see {@code ToMaster.Anomaly}. */
  record Anomaly(
      long generation,
      long step,
      String kind,
      List<Integer> ranks,
      long soundStep,
      String text,
      Map<String, String> evidence)
      implements FromWorker {}

  /** The worker has changed how it works, not what comes of it: how, and why. For people. */
  record Tuned(String text) implements FromWorker {}

  /**
   * What the ranks have recorded about the part of their script before training, sent by rank 0.
   *
   * @param text only Python reads it; signed with the run's key, in Base64
   */
  record Prelude(long generation, String text) implements FromWorker {}
}
