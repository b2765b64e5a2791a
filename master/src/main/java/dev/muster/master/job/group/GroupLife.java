package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.saving.Checkpointing;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.Optional;

/** What news of nodes and workers mean for the job's group. */
public interface GroupLife {
  /** Starts what is missing and forms the next group if its members are there. */
  void gather(Effects<JobEvent> fx);

  /** Gathers after a message that every node sends, and that may be one of thousands in a row. */
  default void gatherSoon(Effects<JobEvent> fx) {
    gather(fx);
  }

  /** Returns a clause on a node that its health check has found broken or slow. */
  Optional<String> verdictOn(Node node);

  /** The journal holds the decision to form {@code generation}. */
  void durable(Generation generation, Effects<JobEvent> fx);

  /**
   * A new master took over.
   *
   * @param groupStays a group that trains goes on as it is; otherwise another one is formed
   */
  void masterReplaced(boolean groupStays, Effects<JobEvent> fx);

  /** The members ended with the job that now resumes, so no node has to confirm their end. */
  default void membersGone(Effects<JobEvent> fx) {}

  /** Makes a group that masters of an earlier round formed the job's own, before any other. */
  void adopt(AdoptedGroup adopted, Effects<JobEvent> fx);

  /** A worker can take a rank now. */
  void workerReady(WorkerId worker, Effects<JobEvent> fx);

  /** A worker ended; it is already out of the fleet. */
  void exited(ToMaster.WorkerExited exited, Worker worker, Effects<JobEvent> fx);

  /**
   * Handles a worker that is gone without a reported exit status; it is already out of the fleet.
   *
   * @param detectNs since its node was heard of last
   */
  void lost(Worker worker, String text, long detectNs, Effects<JobEvent> fx);

  /** An agent has found that a rank makes no progress. */
  void hung(ToMaster.WorkerHung hung, Effects<JobEvent> fx);

  /** Its training loss is NaN or infinite, or a number again. */
  void lossNotFinite(ToMaster.LossNotFinite told, Effects<JobEvent> fx);

  /** Its ranks have found a silent failure, which is reported here for the first time. */
  void anomaly(ToMaster.Anomaly found, Effects<JobEvent> fx);

  /** A node has ended its part of a group, and lists the state that it still holds. */
  void revoked(ToMaster.Revoked revoked, Effects<JobEvent> fx);

  /** The members of a node have reached a stage of their group's start. */
  void reached(ToMaster.Reached reached, Effects<JobEvent> fx);

  /** Members of a node begin no further step, since a master wanted the end of the job. */
  default void halted(ToMaster.Halted halted, Effects<JobEvent> fx) {}

  /** Members of a node have saved what they held of a group that is over. */
  default void lastSaved(ToMaster.LastSaved saved, Effects<JobEvent> fx) {}

  /** A node is still fetching the state that its ranks resume from. */
  default void fetching(ToMaster.Fetching fetching, Effects<JobEvent> fx) {}

  /** A member is slow, and whatever waits for it is to wait on. */
  default void progressing(ToMaster.Progressing told, Effects<JobEvent> fx) {}

  /** A node cannot read or fetch the state that its ranks were to resume from. */
  default void restoreFailed(ToMaster.RestoreFailed failed, Effects<JobEvent> fx) {}

  /** A node has listed the checkpoints in the storage. */
  default void checkpointsListed(ToMaster.CheckpointsListed listed, Effects<JobEvent> fx) {}

  /** Returns what checkpoints the group's state. */
  default Checkpointing checkpoints() {
    return Checkpointing.NONE;
  }

  /** Only groups with steps use ranges. */
  default void take(ToMaster.TakeRange take, Effects<JobEvent> fx) {}

  /** Likewise, of datasets known by name. */
  default void asked(ToMaster.DatasetRequest ask, Effects<JobEvent> fx) {}

  /** Whom a node could not connect to, when it was asked to try. */
  void peersTried(ToMaster.PeersTried told, Effects<JobEvent> fx);

  /** Whether a node is fit to train. */
  void nodeTried(ToMaster.NodeTried told, Effects<JobEvent> fx);

  /** A former master has lent them. */
  default void rangesUnknown(Generation generation, Effects<JobEvent> fx) {}

  /** Only plain commands meet at a store. */
  default void storeOpened(ToMaster.StoreOpened opened, Effects<JobEvent> fx) {}

  /** Some ranks have not come to the store at which the others wait. */
  default void ranksMissing(ToMaster.RanksMissing told, Effects<JobEvent> fx) {}

  /** An operator wants another group: this one ends after its step, and nothing has failed. */
  void regroup(String cause, Effects<JobEvent> fx);

  /** Returns the reloads of the job. */
  Reloads reloads();

  /** A node is linked again: repeat the order it may have missed. */
  void nodeBack(NodeId node, ToMaster.Register register, Effects<JobEvent> fx);

  /** A wait of this generation has taken too long. */
  void overdue(Generation generation, JobEvent.Wait awaited, Effects<JobEvent> fx);

  /**
   * A node is to have no ranks for a while, or to have some again.
   *
   * @return why that cannot be; empty: it is under way
   */
  default Optional<String> rest(JobEvent.RestRequested request, Effects<JobEvent> fx) {
    return Optional.of("only nodes of managed workers can be cordoned");
  }

  /** The ranks of a node keep their framework's files in snapshots. */
  default void savesFiles(ToMaster.SavesFiles report, Effects<JobEvent> fx) {}
}
