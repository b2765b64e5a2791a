package dev.muster.master.job.state;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToMaster;
import java.util.Comparator;
import java.util.Optional;

/**
 * A read-only view of a job's state. A part's constructor names whatever else the part reads or
 * changes.
 */
public interface JobView {
  /** Returns the job's configuration, with another size after {@link JobEvent.Resized}. */
  JobConfig config();

  /** What the user asked for. */
  default JobSpec spec() {
    return config().job();
  }

  /** Returns the incarnation of the master that decides now; it grows with every master start. */
  long incarnation();

  /** Returns the job's phase. */
  Phase phase();

  /** Since when workers are waited for. */
  long gatheringSinceNs();

  /** The newest group, also after its end; {@link Group#NONE} before the first. */
  Group group();

  /** Highest generation ever formed or seen; the next generation is higher. */
  Generation highest();

  /** The step that the group resumed from. */
  long startStep();

  /** Newest step that is known to be committed. */
  long committedStep();

  /** Returns whether the script is restarted as a whole, so that its last step has no snapshot. */
  boolean restartsAsWhole();

  /**
   * Returns the number of spare workers that the job wants now. A restart of all ranks gains
   * nothing from a few spares, and the agents keep a spare for each rank instead. Without
   * replacements, only spares can fill a gap.
   */
  default int spares() {
    return restartsAsWhole() && spec().replace() ? 0 : spec().spares();
  }

  /** Returns which files a script that is restarted as a whole keeps in snapshots. */
  FileSnapshots files();

  /** Returns whether the ranks can stop for a while without losing steps. */
  default boolean keepsStateAtHalt() {
    return !hasStandIns() || files().durable();
  }

  /** Returns whether an operator wants that no group trains. */
  boolean paused();

  /** Whether each worker holds only a shard of the state. */
  boolean sharded();

  /** Whether the members' shards make up the whole state, provided that they are of one step. */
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

  /** Whether the job is {@link #saving} only because nodes leave. */
  boolean continuesAfterSave();

  /** Whether a group exists that could commit. */
  default boolean grouped() {
    return phase() == Phase.JOINING || phase() == Phase.TRAINING;
  }

  /** Whether this is the newest group's generation. */
  default boolean isNewest(Generation generation) {
    return generation.equals(group().generation());
  }

  /** Whether this generation's group has ended, which its members may not know yet. */
  default boolean ended(Generation generation) {
    return generation.isBefore(group().generation())
        || isNewest(generation) && phase() == Phase.GATHERING;
  }

  /**
   * The group that has ended for all other nodes, while workers of this node may still train in it.
   */
  default Optional<Generation> unaware(ToMaster.Register register) {
    return register.workers().stream()
        .map(ToMaster.WorkerReport::generation)
        .filter(trains -> !trains.equals(Generation.NONE) && ended(trains))
        .max(Comparator.naturalOrder());
  }
}
