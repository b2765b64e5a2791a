package dev.muster.master.job.end;

import dev.muster.master.budget.Failure;
import dev.muster.master.budget.Verdict;
import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.saving.CheckpointCommit;
import dev.muster.master.job.saving.Salvage;
import dev.muster.master.job.state.BadStepPolicy;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StatusLine;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.function.Consumer;

/**
 * Decides when a job is over, and how: its last step, a spent budget, a request. The workers' state
 * is saved first; then {@link JobShutdown} ends the workers.
 */
public final class JobEndDecision {
  /** The status of a job whose end waits until Muster has saved its state. */
  public static final String SAVING = "the job ends once its last step is saved";

  /** The time limit for an end that saves nothing, as for a job that has its last step. */
  private static final long SAVES_NOTHING = 0;

  private final JobState state;
  private final Heartbeats heartbeats;
  private final StatusLine status;
  private final BadStepPolicy losses;
  private final CheckpointLedger ledger;
  private final CheckpointCommit persisting;
  private final Salvage salvage;
  private final FailureAccounting blame;
  private final FinalStepResults finish;
  private final JobShutdown closing;
  private StopDeadline stop; // null: no stop has been requested
  private ToMaster.Anomaly plannedExit; // null: no group has announced one

  /** Runs after a save for leaving nodes; null: the job ends after the save. */
  private transient Consumer<Effects<JobEvent>> leavers;

  /**
   * Creates the decision for a job with no stop requested yet.
   *
   * @param salvage brings the newest step to storage; must call {@link #saved} when the save is
   *     over
   */
  public JobEndDecision(
      JobState state,
      Heartbeats heartbeats,
      StatusLine status,
      BadStepPolicy losses,
      CheckpointLedger ledger,
      CheckpointCommit persisting,
      Salvage salvage,
      FailureAccounting blame,
      FinalStepResults finish,
      JobShutdown closing) {
    this.state = state;
    this.heartbeats = heartbeats;
    this.status = status;
    this.losses = losses;
    this.ledger = ledger;
    this.persisting = persisting;
    this.salvage = salvage;
    this.blame = blame;
    this.finish = finish;
    this.closing = closing;
  }

  /** Resumes a job that had ended without its last step. */
  public void reopen(Effects<JobEvent> fx) {
    salvage.abandon(fx);
    persisting.reopen();
    blame.forget();
    finish.forget();
    closing.forget();
    stop = null;
    leavers = null;
    state.enter(Phase.GATHERING);
  }

  /** Whether the job ends, or has ended, without its last step. */
  public boolean reopenable() {
    return state.ending() && !closing.succeeds();
  }

  /** Charges a failure, and returns false if the failure ends the job or is ignored. */
  public boolean charge(Failure failure, String text, Effects<JobEvent> fx) {
    if (failure.isMismatch()) { // rank 0 may have finished only by leaving its loop early
      finish.forget();
    } else if (finish.evaluated()
        || (state.phase() == Phase.TRAINING && allCommitted() && failure.rank() != 0)) {
      fx.note("failure.ignored", text + "; the last step is committed, only rank 0 is needed");
      considerDone(fx);
      return false;
    }
    finish.undo();
    return !ends(blame.charge(failure, text, begins(fx.nowNs()), fx), fx);
  }

  /** Whether the job is still in its first start, without a committed step. */
  private boolean begins(long nowNs) {
    return state.isFirstAttempt()
        && state.committedStep() <= 0
        && nowNs - state.gatheringSinceNs() < state.spec().startTimeoutNs();
  }

  private boolean ends(Verdict verdict, Effects<JobEvent> fx) {
    if (verdict instanceof Verdict.End end) {
      end(Outcome.failed(end.exitCode(), end.reason()), FinalStepResults.CHECKPOINT_NS, fx);
    }
    return verdict instanceof Verdict.End;
  }

  /**
   * Charges a failure again by its actual kind when an agent reports the exit late.
   *
   * @return false if the exit explains no earlier failure
   */
  public boolean explained(ToMaster.WorkerExited exited, Effects<JobEvent> fx) {
    var verdict = blame.explained(exited, fx);
    verdict.ifPresent(v -> ends(v, fx));
    return verdict.isPresent();
  }

  private boolean allCommitted() {
    return state.spec().worker().managed() && state.committedStep() >= state.spec().steps();
  }

  /** Whether the group has ended for wrong numbers, so that its last step is no result. */
  private boolean awaitsRemedy() {
    return !state.grouped() && (ledger.discards() || ledger.goesBack());
  }

  /** Unless rank 0's result stands, the ranks that had finished are needed in the next group. */
  public void groupEnded() {
    if (awaitsRemedy()) {
      finish.forget();
    }
    if (!finish.evaluated()) {
      finish.undo();
    }
  }

  /**
   * Returns whether members of the group have finished: rank 0 evaluates, and there is no step to
   * commit and no group to form.
   */
  public boolean finishing() {
    return finish.begun();
  }

  /** Returns whether ranks have finished the last step, so that no step can be made again. */
  public boolean pastLastStep() {
    return finishing() || finish.evaluated() || state.ending() && closing.succeeds();
  }

  /** Ends the job again: the former master died while ending it, or before reporting the end. */
  public void resume(Effects<JobEvent> fx) {
    if (state.phase() == Phase.SAVING) {
      salvage.resume(fx);
    } else {
      closing.resume(fx);
    }
  }

  /** The job cannot resume from its saved state, here or elsewhere, until its user acts. */
  public void refuse(String why, Effects<JobEvent> fx) {
    end(Outcome.failed(ExitCode.DO_NOT_REQUEUE, why), FinalStepResults.CHECKPOINT_NS, fx);
  }

  /** The job fails at a step that it has not committed, so its state is sound and is saved. */
  public void failBeforeStep(String why, Effects<JobEvent> fx) {
    if (!state.ending()) {
      end(Outcome.failed(ExitCode.FAILED, why), FinalStepResults.CHECKPOINT_NS, fx);
    }
  }

  /** The job cannot run as it was set up. */
  public void misconfigured(String why, Effects<JobEvent> fx) {
    long saveNs = state.committedStep() > 0 ? FinalStepResults.CHECKPOINT_NS : SAVES_NOTHING;
    end(Outcome.failed(ExitCode.USAGE, why), saveNs, fx);
  }

  /** Ends a job whose saved state fits none of the world sizes that the job may have. */
  public void requireResumableSize(Effects<JobEvent> fx) {
    var spec = state.spec();
    if (!state.ending() && !state.files().fits(spec)) {
      blame.clearCause();
      var allowed =
          (spec.minWorkers() < spec.workers() ? spec.minWorkers() + " to " : "") + spec.workers();
      misconfigured(
          ("%s, and this start allows %s. The saved state is kept; repeat the command with"
                  + " a number of ranks that fits")
              .formatted(state.files().restriction(), allowed),
          fx);
    }
  }

  /** Returns whether the report is about the end of the job, and so is no silent failure. */
  public boolean announced(ToMaster.Anomaly report, Effects<JobEvent> fx) {
    boolean counts = state.isNewest(report.generation()) && !state.ending();
    boolean refuses = report.kind().equals(Anomaly.REFUSED);
    boolean pauses = report.kind().equals(Anomaly.PLANNED_EXIT);
    if (counts && refuses) {
      blame.clearCause();
      misconfigured(report.text(), fx);
    } else if (counts && pauses) {
      plannedExit = report;
    }
    return refuses || pauses;
  }

  /** The job has had too few workers for too long; the scheduler may try again elsewhere. */
  public void giveUp(String why, Effects<JobEvent> fx) {
    if (!allCommitted() || awaitsRemedy()) {
      end(Outcome.failed(ExitCode.REQUEUE, why), FinalStepResults.CHECKPOINT_NS, fx);
    } else {
      String text = "committed %d steps, without an evaluation: %s";
      succeeds(text.formatted(state.committedStep(), why), persisting.resultWaitNs(), fx);
    }
  }

  /**
   * Handles a stop request: the last step is saved first. On a second request, other than several
   * that arrive together, the job ends without saving.
   */
  public void stop(String why, Effects<JobEvent> fx) {
    boolean again = stop != null && stop.isAgain(fx.nowNs());
    boolean first = stop == null;
    if (first) {
      stop = StopDeadline.of(state.spec(), fx.nowNs());
      closing.within(stop, fx);
    }
    if (leavers != null) { // the save for leaving nodes also serves the stop
      leavers = null;
      state.endAfterSave();
      salvage.limit(stop.savingNs(), fx);
      blame.clearCause();
      closing.decide(Outcome.cancelled(why));
    } else if (!state.ending()) {
      blame.clearCause();
      end(Outcome.cancelled(why), stop.savingNs(), fx);
      if (state.phase() == Phase.SAVING) {
        var awaited = holdsState() ? "the newest step is saved" : "its ranks have stopped";
        var text = "the run ends (%s) once %s, within %s";
        fx.note("job.draining", text.formatted(why, awaited, seconds(stop)));
      }
    } else if (state.phase() == Phase.SAVING && first) { // shortens the save after a failure
      fx.note("job.draining", "the save in progress may take %s: %s".formatted(seconds(stop), why));
      salvage.limit(stop.savingNs(), fx);
    } else if (state.phase() == Phase.SAVING && again) {
      fx.note("job.draining", "nothing more is saved: " + why);
      salvage.end(fx);
    } else if (closing.awaitsProcesses()) {
      closing.endProcesses(why, fx);
    }
  }

  private static String seconds(StopDeadline terms) {
    return "%.1f s".formatted(terms.savingNs() / 1e9);
  }

  /** The job has done all its work. */
  private void completed(String why, Effects<JobEvent> fx) {
    succeeds(why, SAVES_NOTHING, fx);
  }

  /** Fails a job whose numbers have gone wrong, without saving its state. */
  public void diverged(String why, Effects<JobEvent> fx) {
    if (!state.ending()) {
      end(Outcome.failed(ExitCode.FAILED, why), SAVES_NOTHING, fx);
    }
  }

  /** The processes of all stand-ins have exited with 0. */
  public void allExited(String text, Effects<JobEvent> fx) {
    if (persisting.ownProblem().isEmpty()) {
      completed(text, fx);
    } else {
      unsaved(text, persisting.ownProblem(), fx);
    }
  }

  /** The work is done, but the script's last save is only in memory. */
  private void unsaved(String why, String problem, Effects<JobEvent> fx) {
    closing.keepSnapshots();
    var text =
        "%s, but the result is not on storage: %s; it stays in the memory of its"
            + " hosts: free some space, then --resume saves it";
    end(Outcome.failed(ExitCode.REQUEUE, text.formatted(why, problem)), SAVES_NOTHING, fx);
  }

  private void succeeds(String why, long saveNs, Effects<JobEvent> fx) {
    blame.clearCause();
    if (plannedExit != null && state.isNewest(plannedExit.generation())) {
      boolean unsaved = state.spec().worker().managed() && persisting.behind();
      end(Outcome.paused(plannedExit.text()), unsaved ? persisting.resultWaitNs() : saveNs, fx);
    } else {
      end(Outcome.succeeded(why), saveNs, fx);
    }
  }

  /** A rank has made the last step. */
  public void finished(ToMaster.WorkerFinished message, Effects<JobEvent> fx) {
    boolean awaited = state.isNewest(message.generation()) && !state.ending() && !awaitsRemedy();
    if (awaited && finish.told(message, fx)) {
      considerDone(fx);
    }
  }

  /**
   * Ends the job once rank 0 has evaluated and the last step is on storage. The other members of a
   * living group report their digests first.
   */
  public void considerDone(Effects<JobEvent> fx) {
    if (!finish.evaluated() || finish.othersAwaited() || state.ending()) {
      return;
    }
    if (persisting.lastAwaited() && !state.restartsAsWhole()) {
      if (finish.awaitCheckpoint(persisting.resultWaitNs(), fx)) {
        persisting.lastBegins(fx);
      }
    } else if (!persisting.ownProblem().isEmpty()) {
      unsaved("the script ended on all ranks", persisting.ownProblem(), fx);
    } else {
      boolean unseen = state.restartsAsWhole() && state.committedStep() == 0;
      boolean unsaved = persisting.behind() && !state.restartsAsWhole();
      succeeds(
          unseen
              ? "the script ended on all ranks"
              : "committed " + state.committedStep() + " steps",
          unsaved ? persisting.resultWaitNs() : SAVES_NOTHING,
          fx);
    }
  }

  /** Another master took over while the last step was on its way to storage. */
  public void limitLastCheckpoint(Effects<JobEvent> fx) {
    finish.limitCheckpoint(persisting.resultWaitNs(), fx);
  }

  /**
   * Ends a finished job whose last checkpoint is overdue. The shutdown turns that into a failure.
   */
  public void withoutLastCheckpoint(Effects<JobEvent> fx) {
    if (finish.evaluated() && !state.ending()) {
      persisting.lastOverdue();
      completed("committed " + state.committedStep() + " steps", fx);
    }
  }

  /**
   * Decides how the job ends, and first saves the newest step if time is allowed for that.
   *
   * @param saveNs how long saving the newest step may delay the end
   */
  private void end(Outcome outcome, long saveNs, Effects<JobEvent> fx) {
    boolean trains = outcome.exitCode() == ExitCode.CANCELLED && state.phase() == Phase.TRAINING;
    closing.decide(outcome);
    if (saveNs > 0 && salvage.possible()) {
      state.enter(Phase.SAVING);
      heartbeats.renewAll();
      var text = holdsState() ? SAVING : "the job ends once its ranks have stopped";
      status.says(Doing.FINISHING, text, fx);
      salvage.begin(saveNs, trains, fx);
    } else {
      close(fx);
    }
  }

  /**
   * Whether a save may be promised. A script that is restarted as a whole saves by itself, if at
   * all, and before its first step no script has shown of which kind it is.
   */
  private boolean holdsState() {
    if (state.restartsAsWhole()) {
      return state.files().durable();
    }
    return !state.spec().worker().ownGroups() || state.stateManaged() || state.committedStep() > 0;
  }

  /** Whether the newest step can be brought to storage. */
  public boolean canSave() {
    return salvage.possible();
  }

  /**
   * Saves the workers' state as at the end of the job, because nodes leave between two groups and
   * no other node takes over at once. The job then waits for workers again.
   *
   * @param then runs when the save is over, unless the job has been stopped meanwhile
   * @return false if nothing can be saved
   */
  public boolean saveForLeavers(
      long withinNs, Consumer<Effects<JobEvent>> then, Effects<JobEvent> fx) {
    if (!canSave()) {
      return false;
    }
    leavers = then;
    state.enter(Phase.SAVING);
    state.continueAfterSave();
    var awaited = holdsState() ? "the last step is saved" : "the ranks stop";
    status.says(Doing.REGROUPING, awaited + " before nodes leave", fx);
    salvage.begin(withinNs, false, fx);
    return true;
  }

  /** Continues after the last save: gathers the next group if nodes leave, or else ends the job. */
  public void saved(Effects<JobEvent> fx) {
    var then = leavers;
    leavers = null;
    if (then != null) {
      state.enter(Phase.GATHERING);
      then.accept(fx);
    } else {
      close(fx);
    }
  }

  private void close(Effects<JobEvent> fx) {
    closing.begin(losses.summary(), fx);
  }

  /** A node that registers while the job ends may hold the step being saved, or is told to end. */
  public void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (state.phase() == Phase.SAVING) {
      salvage.nodeBack(node, fx);
    } else {
      closing.nodeBack(node, fx);
    }
  }

  /** A node is declared dead while the job ends. */
  public void nodeGone(NodeId node, Effects<JobEvent> fx) {
    salvage.nodeGone(node, fx);
    closing.workerGone(fx);
  }
}
