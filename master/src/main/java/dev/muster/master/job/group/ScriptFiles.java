package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.master.job.resume.StateChoice;
import dev.muster.master.job.resume.StateSearch;
import dev.muster.master.job.saving.StorageChecks;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;

/**
 * Begins the rounds of copies and checkpoints for stand-ins, once their processes have shown that
 * they keep files in snapshots. Until then Muster leaves no trace in the storage of a command.
 *
 * <pre>
 *   IDLE       all nodes of the group save files           CHECKING   the storage is checked
 *   CHECKING   the nodes have answered, or are overdue     SENDING    checkpoint rounds run
 *   any        the group ends                              IDLE
 * </pre>
 */
public final class ScriptFiles {
  private enum Stage {
    IDLE,
    CHECKING,
    SENDING
  }

  private final JobView job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final StorageChecks storage;
  private final CheckpointLedger ledger;
  private final StateChoice choice;
  private final StateSearch search;
  private Stage stage = Stage.IDLE;
  private RollCall saving; // the nodes whose ranks save files; null between groups

  /** Creates the stages for the groups of one job. */
  public ScriptFiles(
      JobView job,
      StepProgress steps,
      Fleet fleet,
      StorageChecks storage,
      CheckpointLedger ledger,
      StateChoice choice,
      StateSearch search) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.storage = storage;
    this.ledger = ledger;
    this.choice = choice;
    this.search = search;
  }

  /** The processes of the newest group have been started. */
  void started() {
    saving = new RollCall(job.group());
  }

  /**
   * Has the nodes fetch the shards that they lack, unless the ranks have chosen their state
   * already.
   */
  void prefetch(Effects<JobEvent> fx) {
    if (saving != null && saving.isEmpty() && job.files().used()) {
      search.prefetch(fx);
    }
  }

  void savesFiles(ToMaster.SavesFiles report, Effects<JobEvent> fx) {
    if (saving == null || !job.isNewest(report.generation())) {
      prefetch(fx);
      return;
    }
    if (saving.isEmpty()) {
      continueAfter(report.step());
    }
    saving.add(report.node());
    if (stage == Stage.IDLE && saving.complete()) {
      stage = Stage.CHECKING;
      job.group().nodes().forEach(node -> checkStorage(node, fx));
    }
  }

  /** The checkpoint rounds measure the speed of training from this step on. */
  private void continueAfter(long step) {
    // A training that has not used its state discards that state only with its own first snapshot.
    long unused = choice.loading().map(saved -> saved.point().step()).orElse(0L);
    ledger.begins(job.group().generation(), Math.max(step, unused));
    choice.settled();
    if (job.files().durable()) {
      long reported = steps.committed();
      steps.goOnFrom(step);
      steps.reached(Math.max(reported, step));
    }
  }

  /** Shards in separate folders would never become a checkpoint, and never be deleted. */
  private void checkStorage(NodeId node, Effects<JobEvent> fx) {
    if (job.spec().checkpoint().persists()
        && job.files().durable()
        && job.group().nodes().size() > 1) {
      storage.unchecked(fleet.node(node), fx);
    }
  }

  /**
   * Returns whether the checkpoint rounds begin now; {@link JobEvent.Recheck} follows if a check is
   * overdue.
   */
  boolean beginsRounds(Effects<JobEvent> fx) {
    if (stage != Stage.CHECKING || job.phase() != Phase.TRAINING) {
      return false;
    }
    storage.concludeIfDue(fx);
    long leftNs = storage.leftNs(fx.nowNs());
    if (leftNs > 0) {
      fx.timer("storage-check", leftNs, new JobEvent.Recheck());
    } else {
      stage = Stage.SENDING;
    }
    return leftNs == 0;
  }

  void stop() {
    stage = Stage.IDLE;
    saving = null;
  }

  /** Every node tells a new master again what its ranks save. */
  void masterReplaced() {
    stage = stage == Stage.CHECKING ? Stage.IDLE : stage;
  }

  /** The node may have lost commands with its link, and its snapshots are known again. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    prefetch(fx);
    if (stage == Stage.CHECKING && job.group().spans(node)) {
      checkStorage(node, fx);
    }
  }
}
