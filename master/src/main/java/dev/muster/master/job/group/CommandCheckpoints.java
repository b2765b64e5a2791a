package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.master.job.resume.StateChoice;
import dev.muster.master.job.resume.StateSearch;
import dev.muster.master.job.saving.Checkpointing;
import dev.muster.master.job.saving.ScriptStates;
import dev.muster.master.job.saving.StorageChecks;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.SavePacing;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;

/**
 * The snapshots of an unmanaged command. Ranks that keep their framework's files in snapshots get
 * the intervals, copies and checkpoints of managed workers. Any other script saves when it likes,
 * and its background saves get only the copies.
 *
 * <pre>
 *   IDLE       all nodes of the group save paced files     CHECKING   the storage is checked
 *   CHECKING   the nodes have answered, or are overdue     SENDING    the rounds run
 *   any        the group ends, or saves no such files      IDLE
 * </pre>
 */
public final class CommandCheckpoints implements Checkpointing {
  private enum Stage {
    IDLE,
    CHECKING,
    SENDING
  }

  private final JobView job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final SavePacing saves;
  private final StorageChecks storage;
  private final GroupCheckpoints rounds;
  private final CheckpointLedger ledger;
  private final StateChoice choice;
  private final StateSearch search;
  private final ScriptStates scriptStates = new ScriptStates();
  private Stage stage = Stage.IDLE;
  private boolean paced; // as the newest report of a node says
  private long adoptedStep; // that the group had reached under earlier masters
  private RollCall saving; // the nodes whose ranks save paced files; null between groups
  private Generation withFiles = Generation.NONE; // the newest whose ranks save paced files

  /** Creates the snapshots of one job. */
  public CommandCheckpoints(
      JobView job,
      StepProgress steps,
      Fleet fleet,
      SavePacing saves,
      StorageChecks storage,
      GroupCheckpoints rounds,
      CheckpointLedger ledger,
      StateChoice choice,
      StateSearch search) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.saves = saves;
    this.storage = storage;
    this.rounds = rounds;
    this.ledger = ledger;
    this.choice = choice;
    this.search = search;
  }

  @Override
  public void requested(JobEvent.CheckpointRequested request, Effects<JobEvent> fx) {
    (stores() ? rounds : scriptStates).requested(request, fx);
  }

  @Override
  public void deleted(Effects<JobEvent> fx) {
    (stores() ? rounds : scriptStates).deleted(fx);
  }

  private boolean stores() {
    return stage == Stage.SENDING && job.files().durable();
  }

  @Override
  public void persistDue(Effects<JobEvent> fx) {
    rounds.persistDue(fx);
  }

  @Override
  public void copyDue(Effects<JobEvent> fx) {
    rounds.copyDue(fx);
  }

  @Override
  public void shardsWritten(ToMaster.ShardsWritten written, Effects<JobEvent> fx) {
    rounds.shardsWritten(written, fx);
  }

  /** Only a failure of a save that the script has asked for fails the run. */
  @Override
  public void committed(ToMaster.CheckpointCommitted committed, Effects<JobEvent> fx) {
    (withFiles.isBefore(committed.generation()) ? scriptStates : rounds).committed(committed, fx);
  }

  /** Returns why the script's own newest save is not on storage; empty if it is. */
  String problem() {
    return scriptStates.problem();
  }

  /** The ranks have just been started. */
  void launched(Effects<JobEvent> fx) {
    saving = new RollCall(job.group());
    adoptedStep = 0;
    ledger.begins(job.group().generation(), Long.MAX_VALUE); // its ranks ask for their state later
    choice.formed(null);
    saves.formed();
    if (paced && job.files().durable()) {
      saves.orderInterval(fx);
    }
    offerCopies(fx);
  }

  /** The ranks were started by the masters of an earlier round. */
  void adopted(AdoptedGroup adopted) {
    saving = new RollCall(job.group());
    saves.adopt(adopted.saveEvery(), saves.every());
    adoptedStep = adopted.step();
  }

  /** Has the nodes fetch what they lack, unless the ranks have chosen their state already. */
  void offerCopies(Effects<JobEvent> fx) {
    if (trains() && saving.isEmpty() && paced) {
      search.prefetch(fx);
    }
  }

  private boolean trains() {
    return saving != null && job.phase() == Phase.TRAINING;
  }

  void savesFiles(ToMaster.SavesFiles report, Effects<JobEvent> fx) {
    paced = report.paced();
    if (!trains() || !job.isNewest(report.generation())) {
      offerCopies(fx);
    } else if (!paced) {
      stopRounds(fx);
      withFiles = Generation.NONE;
      saving = new RollCall(job.group());
    } else {
      if (saving.isEmpty()) {
        continueAfter(report.step(), fx);
      }
      saving.add(report.node());
      if (stage == Stage.IDLE && saving.complete()) {
        stage = Stage.CHECKING;
        job.group().nodes().forEach(node -> checkStorage(node, fx));
        look(fx);
      }
    }
  }

  /** The rounds measure the speed of training from this step on. */
  private void continueAfter(long step, Effects<JobEvent> fx) {
    // A training that has not used its state gives it up only with its own first snapshot.
    long unused = choice.loading().map(saved -> saved.point().step()).orElse(0L);
    ledger.begins(job.group().generation(), Math.max(step, unused));
    choice.settled();
    if (job.files().durable()) {
      long reported = Math.max(steps.committed(), adoptedStep);
      steps.goOnFrom(step);
      steps.reached(reported);
      withFiles = job.group().generation();
      saves.orderInterval(fx);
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

  /** Begins the rounds once the storage is checked. */
  void look(Effects<JobEvent> fx) {
    if (stage != Stage.CHECKING || !trains()) {
      return;
    }
    storage.concludeIfDue(fx);
    long leftNs = storage.leftNs(fx.nowNs());
    if (leftNs > 0) {
      fx.timer("storage-check", leftNs, new JobEvent.Recheck());
    } else {
      stage = Stage.SENDING;
      rounds.start(fx);
    }
  }

  /** The group ends. */
  void stop(Effects<JobEvent> fx) {
    stopRounds(fx);
    saving = null;
  }

  private void stopRounds(Effects<JobEvent> fx) {
    if (stage == Stage.SENDING) {
      rounds.stop(fx);
    }
    stage = Stage.IDLE;
  }

  /** Another master took over, whose timers and clock are not those of the former. */
  void masterReplaced(boolean groupStays, Effects<JobEvent> fx) {
    storage.masterReplaced();
    if (!groupStays) {
      rounds.masterReplaced();
      stop(fx);
    } else if (stage == Stage.SENDING) {
      rounds.goOn(fx);
    } else {
      stage = Stage.IDLE; // every node says again what its ranks save
    }
  }

  /** What the node was told may have been lost with its link, and its memory is known now. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    offerCopies(fx);
    if (!trains() || !job.group().spans(node)) {
      return;
    }
    if (stage == Stage.SENDING) {
      rounds.nodeBack(node, fx);
      return;
    }
    saves.nodeBack(node, fx);
    if (stage == Stage.CHECKING) {
      checkStorage(node, fx);
    }
  }
}
