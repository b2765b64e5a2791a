package dev.muster.master.job.state;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToMaster;
import java.util.Comparator;
import java.util.Optional;

/**
 * Where a job stands, for those of its parts that only read it. What else a part needs, and all
 * that it may change, its constructor names.
 */
public interface JobView {
  /** As the job was started; another size after {@link JobEvent.Resized}. */
  JobConfig config();

  /** What the user asked for. */
  default JobSpec spec() {
    return config().job();
  }

  /** Returns the incarnation of the master that decides now; it grows with every master start. */
  long incarnation();

  /** Which part of its life it is in. */
  Phase phase();

  /** Since when workers are waited for. */
  long gatheringSinceNs();

  /** The newest one, also after its end; {@link Group#NONE} before the first. */
  Group group();

  /** Highest generation ever formed or seen; the next one is above it. */
  Generation highest();

  /** The step that the group went on from. */
  long startStep();

  /** Newest step that is known to be committed. */
  long committedStep();

  /** Returns whether the script is restarted as a whole, so that its last step has no snapshot. */
  boolean restartsAsWhole();

  /**
   * Returns the number of spare workers that the job wants now. A restart of all ranks gains
   * nothing from a few, and the agents keep a spare for each rank instead. Without replacements,
   * only spares can fill a gap.
   */
  default int spares() {
    return restartsAsWhole() && spec().replace() ? 0 : spec().spares();
  }

  /** Returns what such a script keeps in snapshots. */
  FileSnapshots files();

  /** Returns whether the ranks can stop for a while without losing steps. */
  default boolean keepsStateAtHalt() {
    return !hasStandIns() || files().durable();
  }

  /** Returns whether an operator wants that no group trains. */
  boolean paused();

  /** Each worker holds a part of the state. */
  boolean sharded();

  /** Whether what the members hold makes up a sharded state, given that it is of one step. */
  boolean holdsWhole();

  /** Another master took over, and has formed no group yet. */
  boolean nodesReturn();

  /** Whether no group was formed before. */
  default boolean firstGroup() {
    return highest().equals(Generation.NONE);
  }

  /** Whether no step is made without all members; scripts may do as they like. */
  default boolean stepsTogether() {
    return !spec().worker().script();
  }

  /**
   * Returns whether the workers are stand-ins, whose processes start with their group and end with
   * it. They hold no state, and ask for a saved one when they are ready to load it.
   */
  default boolean hasStandIns() {
    return spec().worker().hasStandIns();
  }

  /** Whether the job is over, or its end is decided. */
  default boolean ending() {
    return saving() || phase() == Phase.ENDING || phase() == Phase.OVER;
  }

  /** Whether the end waits until the newest step in memory is on storage. */
  default boolean saving() {
    return phase() == Phase.SAVING;
  }

  /** Whether it is {@link #saving} only because nodes leave. */
  boolean continuesAfterSave();

  /** Whether a group exists that could commit. */
  default boolean grouped() {
    return phase() == Phase.JOINING || phase() == Phase.TRAINING;
  }

  /** Whether this is the newest group's. */
  default boolean isNewest(Generation generation) {
    return generation.equals(group().generation());
  }

  /** Whether it has ended; whose members may not know. */
  default boolean ended(Generation generation) {
    return generation.isBefore(group().generation())
        || isNewest(generation) && phase() == Phase.GATHERING;
  }

  /** The group that has ended for all others, while workers of this node may still train in it. */
  default Optional<Generation> unaware(ToMaster.Register register) {
    return register.workers().stream()
        .map(ToMaster.WorkerReport::generation)
        .filter(trains -> !trains.equals(Generation.NONE) && ended(trains))
        .max(Comparator.naturalOrder());
  }
}
