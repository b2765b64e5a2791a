package dev.muster.master.job.group;

import dev.muster.master.checkpoint.Exposure;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.saving.CheckpointCommit;
import dev.muster.master.job.saving.Copying;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.SavePacing;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;

/** Runs the checkpoint rounds and copy rounds of the training group; between groups none runs. */
public final class GroupCheckpoints {
  private final JobView job;
  private final Exposure exposure;
  private final JobEndDecision ending;
  private final SavePacing saves;
  private final CheckpointCommit persisting;
  private final Copying copying;
  private final ScriptFiles files;
  private boolean isRunning;
  private boolean hasFiles; // the script saved files when the checkpoint rounds began
  private boolean sendsFiles; // those files were durable at that time

  /**
   * Creates the checkpoint rounds and copy rounds of one job.
   *
   * @param exposure notified of how many nodes train for how long, which paces the saves
   */
  public GroupCheckpoints(
      JobView job,
      Exposure exposure,
      SavePacing saves,
      CheckpointCommit persisting,
      Copying copying,
      JobEndDecision ending,
      ScriptFiles files) {
    this.job = job;
    this.exposure = exposure;
    this.ending = ending;
    this.saves = saves;
    this.persisting = persisting;
    this.copying = copying;
    this.files = files;
  }

  /** The new master has another clock. */
  void masterReplaced() {
    exposure.forget();
  }

  /** The group keeps training under another master. */
  void goOn(Effects<JobEvent> fx) {
    files.masterReplaced();
    if (isRunning) {
      persisting.rounds().masterReplaced(fx);
      copying.rounds().masterReplaced(fx);
    }
  }

  ScriptFiles files() {
    return files;
  }

  /** A node of the group is linked again. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    saves.nodeBack(node, fx);
    if (isRunning) {
      persisting.nodeBack(node, ending.finishing(), fx);
      copying.nodeBack(node, fx);
    }
  }

  /** Begins the checkpoint rounds and copy rounds of a group that trains, when they are due. */
  void start(Effects<JobEvent> fx) {
    if (isRunning || job.hasStandIns() && !files.beginsRounds(fx)) {
      return;
    }
    isRunning = true;
    exposure.trains(job.group().nodes().size(), fx.nowNs());
    startRounds(fx);
  }

  private void startRounds(Effects<JobEvent> fx) {
    hasFiles = job.files().used();
    sendsFiles = job.files().durable();
    persisting.start(fx);
    copying.start(fx);
  }

  /** A script reports what it saves only after its group has begun. */
  void savesFiles(boolean wentBack, Effects<JobEvent> fx) {
    boolean hasChanged = hasFiles != job.files().used() || sendsFiles != job.files().durable();
    if (isRunning && (wentBack || hasChanged)) {
      stopRounds(fx);
      startRounds(fx);
    }
  }

  /** The group ends. */
  void stop(Effects<JobEvent> fx) {
    isRunning = false;
    files.stop();
    exposure.rests(fx.nowNs());
    stopRounds(fx);
  }

  private void stopRounds(Effects<JobEvent> fx) {
    persisting.rounds().stop(fx);
    copying.rounds().stop(fx);
  }

  /** An operator wants a checkpoint now. */
  public void requested(JobEvent.CheckpointRequested request, Effects<JobEvent> fx) {
    if (lacksSnapshots()) {
      fx.perform(new JobAction.Answer(request.request(), false, Reloads.NO_STATE));
    } else {
      persisting.requested(request, fx);
    }
  }

  private boolean lacksSnapshots() {
    return job.hasStandIns() && !(isRunning && job.files().durable());
  }

  /** The checkpoints on storage were deleted. */
  public void deleted(Effects<JobEvent> fx) {
    if (!lacksSnapshots()) {
      persisting.deleted(fx);
    }
  }

  /** The next checkpoint is due. */
  public void persistDue(Effects<JobEvent> fx) {
    persisting.rounds().due(fx);
  }

  /** The next copies are due. */
  public void copyDue(Effects<JobEvent> fx) {
    copying.rounds().due(fx);
  }

  /** A node has sent its shards of a checkpoint or a copy, or failed to. */
  public void shardsWritten(ToMaster.ShardsWritten written, Effects<JobEvent> fx) {
    if (written.to() == ToAgent.Medium.MEMORY) {
      copying.rounds().told(written, fx);
    } else {
      persisting.written(written, fx);
      ending.considerDone(fx);
    }
  }

  /** A node has made a checkpoint of the shards, or failed to. */
  public void committed(ToMaster.CheckpointCommitted committed, Effects<JobEvent> fx) {
    persisting.committed(committed, fx);
    ending.considerDone(fx);
  }
}
