package dev.muster.master.job.end;

import dev.muster.master.budget.Failure;
import dev.muster.master.budget.FailureKind;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.saving.CheckpointCommit;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.ProgressPublisher;
import dev.muster.master.job.state.Recoveries;
import dev.muster.protocol.Exit;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.FirstCause;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunState;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Ends the workers of a job whose outcome is decided, and writes the result once no worker is left.
 * A script's processes may work after their last step, and the job waits for them.
 */
public final class JobShutdown {
  private static final String SHUTDOWN = "shutdown";
  private static final int SIGNAL_EXIT = 128;

  private final JobState state;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final CheckpointCommit persisting;
  private final FailureAccounting blame;
  private final FinalStepResults finish;
  private final Recoveries recoveries;
  private final ProgressPublisher publication;
  private final AnomalyLog anomalies;
  private final FiredFaults faults = new FiredFaults();
  private Outcome outcome; // null until the outcome is decided
  private StopDeadline terms; // null: no stop has been requested
  private boolean awaitsProcesses;
  private boolean keepsSnapshots;
  private int signal = ToAgent.Shutdown.SIGTERM; // asks unmanaged commands to end
  private boolean signalled;

  /**
   * Creates the shutdown of one job, which has no outcome yet.
   *
   * @param blame gives the cause, if the job has failed
   * @param finish gives the final loss and the digest of the parameters
   */
  public JobShutdown(
      JobState state,
      Fleet fleet,
      AgentCommands orders,
      CheckpointCommit persisting,
      FailureAccounting blame,
      FinalStepResults finish,
      Recoveries recoveries,
      ProgressPublisher publication,
      AnomalyLog anomalies) {
    this.state = state;
    this.fleet = fleet;
    this.orders = orders;
    this.persisting = persisting;
    this.blame = blame;
    this.finish = finish;
    this.recoveries = recoveries;
    this.publication = publication;
    this.anomalies = anomalies;
  }

  /** The job resumes after all. */
  void forget() {
    terms = null;
    signalled = false;
    awaitsProcesses = false;
    keepsSnapshots = false;
  }

  /** Sets the outcome, which a loss before the end may still change. */
  void decide(Outcome decided) {
    outcome = decided;
    awaitsProcesses = decided.success() && state.spec().worker().ownGroups();
  }

  /** Whether the outcome that is decided so far is a success. */
  boolean succeeds() {
    return outcome != null && outcome.success();
  }

  /** Records the deadline of a stop request, and tells managed scripts of its signal. */
  void within(StopDeadline asked, Effects<JobEvent> fx) {
    terms = asked;
    if (state.spec().worker().ownGroups()) {
      orders.sendAll(new ToAgent.Interrupt(signal), fx);
    }
  }

  /** The ranks are ended with the signal that the launcher has received. */
  public void passOn(int received) {
    signal = received;
    signalled = true;
  }

  /** Only memory holds the result, so the snapshots must outlive the agents. */
  void keepSnapshots() {
    keepsSnapshots = true;
  }

  /**
   * Nothing more is saved: agents are told to end their workers.
   *
   * @param remark is appended to the reason if the job succeeds
   */
  void begin(String remark, Effects<JobEvent> fx) {
    if (outcome.success()) {
      outcome = outcome.with(remark);
      persisting.lost().filter(_ -> !state.restartsAsWhole()).ifPresent(this::lost);
    } else if (persisting.fails()) {
      persisting.lost().ifPresent(what -> outcome = outcome.with("; " + what));
    }
    if (outcome.state() == RunState.CANCELLED) {
      outcome = outcome.with(unsavedSteps(fx));
    }
    boolean whole = state.phase() == Phase.TRAINING && outcome.state() == RunState.CANCELLED;
    if (whole && state.hasStandIns()) {
      orders.send(state.group(), new ToAgent.Halt(state.group().generation()), fx);
    }
    state.enter(Phase.ENDING);
    fx.note("job.ending", outcome.state().word() + ": " + reason());
    orders.sendAll(shutdown(fx), fx);
    awaitWorkers(fx);
  }

  /**
   * Returns which steps a stop leaves off the storage, as a clause after its reason. A script that
   * is restarted as a whole may have saved them itself, so only a snapshot of Muster's counts
   * there.
   */
  private String unsavedSteps(Effects<JobEvent> fx) {
    var inMemory = persisting.newestUnstored();
    if (!persisting.behind() || state.restartsAsWhole() && inMemory.isEmpty()) {
      return "";
    }
    long first = persisting.newestStored() + 1;
    long last = state.committedStep();
    var text =
        new StringBuilder(
            first == last
                ? "; step %d is lost".formatted(last)
                : "; steps %d to %d are lost".formatted(first, last));
    inMemory.ifPresent(step ->
        text.append(
            ", unless the run resumes on the same hosts, which keep step %d in memory"
                .formatted(step)));
    if (state.restartsAsWhole()) {
      text.append(", or the script has a newer checkpoint of its own");
    }
    if (terms != null && terms.isOverdue(fx.nowNs())) {
      text.append(
          ("; saving did not finish within %.1f s: raise muster.job.stop-within and the"
                  + " scheduler's grace period")
              .formatted(terms.savingNs() / 1e9));
    }
    return text.toString();
  }

  /** Turns a success whose result was not saved into a requeue, for when storage has room. */
  private void lost(String what) {
    outcome = outcome.but(what, ExitCode.REQUEUE);
  }

  /** Continues the shutdown of a master that died during it, or before reporting the end. */
  void resume(Effects<JobEvent> fx) {
    if (state.phase() == Phase.OVER) {
      over(fx);
    } else {
      awaitWorkers(fx);
    }
  }

  private void awaitWorkers(Effects<JobEvent> fx) {
    long endNs = terms == null ? graceNs(fx) : terms.endNs(state.spec(), fx.nowNs());
    fx.timer(SHUTDOWN, endNs + 2_000_000_000L, new JobEvent.ShutdownOverdue());
    workerGone(fx);
  }

  private ToAgent shutdown(Effects<JobEvent> fx) {
    long graceNs = awaitsProcesses ? ToAgent.Shutdown.AS_LONG_AS_THEY_LIVE : graceNs(fx);
    boolean isDone = outcome.success() && state.restartsAsWhole();
    boolean keeps = keepsSnapshots || persisting.unstored() && !isDone;
    var end = new ToAgent.RunEnd(exitCodeOfNodes(), !awaitsProcesses());
    return new ToAgent.Shutdown(graceNs, reason(), keeps, signal, end);
  }

  /** The launcher that received a signal exits with that signal's code, so all nodes do. */
  private int exitCodeOfNodes() {
    boolean bySignal = signalled && outcome.state() == RunState.CANCELLED;
    return bySignal ? SIGNAL_EXIT + signal : outcome.exitCode(anomalies.doubts());
  }

  private long graceNs(Effects<JobEvent> fx) {
    long graceNs = state.spec().graceNs();
    return terms == null ? graceNs : terms.graceNs(state.spec(), fx.nowNs());
  }

  /** Whether ranks may still work after their last step, without a time limit. */
  public boolean awaitsProcesses() {
    return state.phase() == Phase.ENDING && awaitsProcesses;
  }

  /** Cancels the job when a stop request does not wait for processes that outlive the last step. */
  void endProcesses(String why, Effects<JobEvent> fx) {
    String text = "%s; the last step was completed, %s was still running after it";
    decide(Outcome.cancelled(text.formatted(why, living())));
    begin("", fx);
  }

  private String living() {
    return fleet.workers(w -> true).stream()
        .map(w -> "rank %s (worker %s, pid %d)".formatted(rank(w.id), w.id, w.pid()))
        .collect(Collectors.joining(", "));
  }

  private String rank(WorkerId worker) {
    return state.group().rankOf(worker).map(String::valueOf).orElse("-");
  }

  /** A worker has exited while the job ends. The failure of a finished worker fails the job. */
  public void exited(Worker worker, Exit exit, String error, Effects<JobEvent> fx) {
    if (awaitsProcesses() && worker.finished() && !exit.success()) {
      var kind = FailureKind.classify(exit, error, false).orElse(FailureKind.USER_ERROR);
      String how = error.isEmpty() ? exit.toString() : Failure.headline(error);
      String text = "rank %s failed after the last step: %s".formatted(rank(worker.id), how);
      fx.note("worker.exited", text);
      if (outcome.success()) {
        boolean isUserError = kind == FailureKind.USER_ERROR;
        outcome = outcome.but(text, isUserError ? ExitCode.FAILED : ExitCode.REQUEUE);
        int rank = state.group().rankOf(worker.id).orElse(-1);
        blame.cause(new FirstCause(worker.id.toString(), rank, -1, text, error));
      }
    }
    workerGone(fx);
  }

  /** An agent has killed this worker because the user asked for that fault. */
  public void faultFired(WorkerId worker) {
    faults.killed(state.spec().faults(), state.group().rankOf(worker));
  }

  /** A node registers that does not know of the end. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    orders.send(node, shutdown(fx), fx);
  }

  /** Ends the job if no worker is left. */
  public void workerGone(Effects<JobEvent> fx) {
    if (state.phase() == Phase.ENDING && fleet.isEmpty()) {
      over(fx);
    }
  }

  /** Workers did not end in time. */
  public void overdue(Effects<JobEvent> fx) {
    if (awaitsProcesses()) {
      fx.note(
          "job.awaits",
          ("the last step is complete; waiting for %s, which is still running; stop"
                  + " the run to end it")
              .formatted(living()));
    } else if (state.phase() == Phase.ENDING) {
      fx.note(
          "shutdown.overdue",
          "workers that did not report their end: "
              + fleet.workers(w -> true).stream().map(w -> w.id.toString()).toList()
              + "; they are killed when their agents' leases expire");
      over(fx);
    }
  }

  private void over(Effects<JobEvent> fx) {
    boolean unsettled = awaitsProcesses();
    state.enter(Phase.OVER);
    if (unsettled) {
      orders.sendAll(shutdown(fx), fx);
    }
    fx.cancel(SHUTDOWN);
    fx.cancel("health");
    fx.cancel("knock");
    publication.publish(outcome.state(), fx);
    fx.perform(new JobAction.Finish(result()));
  }

  /**
   * The reason includes any doubt, so that no node and no file says only that the job has
   * succeeded.
   */
  private String reason() {
    return outcome.reason() + Result.doubtRemark(anomalies.doubts());
  }

  private Result result() {
    String gpus = fleet.gpuRemark();
    var report = new ArrayList<>(finish.report());
    report.addAll(faults.report(state.spec().faults(), state.committedStep()));
    return new Result(
        outcome.state(),
        outcome.exitCode(anomalies.doubts()),
        reason().contains(gpus) ? reason() : reason() + gpus,
        state.committedStep(),
        state.highest().number(),
        finish.loss(),
        finish.parametersDigest(),
        List.copyOf(report),
        null,
        blame.cause().orElse(null),
        recoveries.done(),
        persisting.newestStored(),
        recoveries.drains(),
        anomalies.anomalies(),
        anomalies.counts(),
        anomalies.doubts(),
        publication.overhead(),
        null);
  }
}
