package dev.muster.master.job.group;

import dev.muster.master.checkpoint.Exposure;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.saving.CheckpointCommit;
import dev.muster.master.job.saving.Checkpointing;
import dev.muster.master.job.saving.Copying;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.SavePacing;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;

/** Rounds of checkpoints and of copies of the group that trains; between groups there are none. */
public final class GroupCheckpoints implements Checkpointing {
  private final JobView job;
  private final Exposure exposure;
  private final JobEndDecision ending;
  private final SavePacing saves;
  private final CheckpointCommit persisting;
  private final Copying copying;
  private boolean hasFiles; // when the rounds began
  private boolean sendsFiles; // the rounds of this group have begun for them

  /**
   * Creates the rounds of one job.
   *
   * @param exposure told how long how many nodes train, by which the rounds are paced
   */
  public GroupCheckpoints(
      JobView job,
      Exposure exposure,
      SavePacing saves,
      CheckpointCommit persisting,
      Copying copying,
      JobEndDecision ending) {
    this.job = job;
    this.exposure = exposure;
    this.ending = ending;
    this.saves = saves;
    this.persisting = persisting;
    this.copying = copying;
  }

  /** The clock is another one. */
  void masterReplaced() {
    exposure.forget();
  }

  /** The group trains on under another master. */
  void goOn(Effects<JobEvent> fx) {
    persisting.rounds().masterReplaced(fx);
    copying.rounds().masterReplaced(fx);
  }

  /** A node of the group is linked again. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    saves.nodeBack(node, fx);
    persisting.nodeBack(node, ending.finishing(), fx);
    copying.nodeBack(node, fx);
  }

  /** The group trains. */
  void start(Effects<JobEvent> fx) {
    exposure.trains(job.group().nodes().size(), fx.nowNs());
    startRounds(fx);
  }

  private void startRounds(Effects<JobEvent> fx) {
    hasFiles = job.files().used();
    sendsFiles = job.files().durable();
    persisting.start(fx);
    copying.start(fx);
  }

  /** A script says what it saves only after its group has begun. */
  void savesFiles(boolean wentBack, Effects<JobEvent> fx) {
    if (wentBack || hasFiles != job.files().used() || sendsFiles != job.files().durable()) {
      stopRounds(fx);
      startRounds(fx);
    }
  }

  /** The group ends. */
  void stop(Effects<JobEvent> fx) {
    exposure.rests(fx.nowNs());
    stopRounds(fx);
  }

  private void stopRounds(Effects<JobEvent> fx) {
    persisting.rounds().stop(fx);
    copying.rounds().stop(fx);
  }

  @Override
  public void requested(JobEvent.CheckpointRequested request, Effects<JobEvent> fx) {
    persisting.requested(request, fx);
  }

  @Override
  public void deleted(Effects<JobEvent> fx) {
    persisting.deleted(fx);
  }

  @Override
  public void persistDue(Effects<JobEvent> fx) {
    persisting.rounds().due(fx);
  }

  @Override
  public void copyDue(Effects<JobEvent> fx) {
    copying.rounds().due(fx);
  }

  @Override
  public void shardsWritten(ToMaster.ShardsWritten written, Effects<JobEvent> fx) {
    if (written.to() == ToAgent.Medium.MEMORY) {
      copying.rounds().told(written, fx);
    } else {
      persisting.written(written, fx);
      ending.considerDone(fx);
    }
  }

  @Override
  public void committed(ToMaster.CheckpointCommitted committed, Effects<JobEvent> fx) {
    persisting.committed(committed, fx);
    ending.considerDone(fx);
  }
}
