package dev.muster.master.job.end;

import dev.muster.master.budget.Failure;
import dev.muster.master.budget.FailureKind;
import dev.muster.master.budget.OwnErrorRule;
import dev.muster.master.budget.RestartBudget;
import dev.muster.master.budget.Verdict;
import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.Exposure;
import dev.muster.master.job.state.Evidence;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.Generation;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.FirstCause;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;

/**
 * Charges failures to the restart budget of a job, and knows which of them was the first cause: the
 * earliest failure whose step training has not passed since.
 */
public final class FailureAccounting {
  /** In the trace of a first cause, this text introduces the newest later failure. */
  private static final String LAST = "the last failure: ";

  private final JobView job;
  private final Exposure exposure;
  private final Evidence evidence;
  private final Restarts restarts;
  private final CheckpointLedger ledger;
  private final Unexplained unexplained = new Unexplained();
  private RestartBudget budget;
  private FirstCause firstCause; // null: nothing failed, or the failure does not matter
  private Generation blamed = Generation.NONE; // the generation of the newest failure
  private boolean ranksCanResume; // as the evidence of some exit has shown

  /**
   * Creates the accounting of one job, with a full restart budget.
   *
   * @param exposure notified of infrastructure failures and hangs
   * @param evidence appended to the first cause
   * @param restarts may end a job whose budget is not used up
   * @param ledger knows whether Muster has a checkpoint to resume from
   */
  public FailureAccounting(
      JobView job,
      Exposure exposure,
      Evidence evidence,
      Restarts restarts,
      CheckpointLedger ledger) {
    this.ledger = ledger;
    this.restarts = restarts;
    this.job = job;
    this.exposure = exposure;
    this.evidence = evidence;
    this.budget = full();
  }

  private RestartBudget full() {
    return RestartBudget.of(RestartBudget.Limits.of(job.spec()));
  }

  /** Restores the full budget when the user resumes a job that had ended. */
  void forget() {
    budget = full();
    restarts.forget();
    unexplained.clear();
    firstCause = null;
  }

  /** The job does not end because of a failure. */
  void clearCause() {
    firstCause = null;
  }

  /** Records why the job does not succeed. */
  void cause(FirstCause cause) {
    firstCause = cause;
  }

  /** Empty when the job does not end because of a failure. */
  Optional<FirstCause> cause() {
    return Optional.ofNullable(firstCause)
        .map(cause -> {
          String seen = evidence.behind(blamed);
          return cause.trace().contains(LAST)
              ? with(cause, cause.text(), cause.trace() + seen)
              : with(cause, cause.text() + seen, cause.trace());
        });
  }

  /**
   * Charges a failure; the verdict says whether the job continues.
   *
   * @param begins whether the job is still in its first start, without a committed step
   */
  Verdict charge(Failure failure, String text, boolean begins, Effects<JobEvent> fx) {
    var verdict = restarts.judge(ownError(budget.charge(failure, begins), failure), failure, fx);
    budget = verdict.budget();
    say(verdict, failure, fx);
    if (!(verdict instanceof Verdict.Secondary)) {
      countAsFailure(failure);
      blame(failure, text);
      unexplained.charged(failure);
    }
    return verdict;
  }

  /** Learns from any exit, also from one that is not charged, whether the script can resume. */
  public void exited(ToMaster.WorkerExited exited) {
    ranksCanResume |= exited.evidence() != null && exited.evidence().resumable();
  }

  private Verdict ownError(Verdict verdict, Failure failure) {
    boolean holdsState = !job.restartsAsWhole() && job.committedStep() > 0;
    boolean saved = job.startStep() > 0 || ledger.newestStored().isPresent();
    boolean isSpare = failure.rank() < 0 && job.grouped(); // its end restarts no rank
    return OwnErrorRule.judge(
        verdict, failure, job.spec(), ranksCanResume || holdsState || saved || isSpare);
  }

  private void say(Verdict verdict, Failure failure, Effects<JobEvent> fx) {
    fx.note(
        new Observation(
            "failure.charged",
            verdict.reason(),
            Map.of(
                "verdict",
                verdict.getClass().getSimpleName().toLowerCase(Locale.ROOT),
                "restartsRemaining",
                budget.restartsRemaining(),
                "worker",
                failure.worker().toString(),
                "kind",
                failure.kind().name(),
                "step",
                failure.step())));
  }

  private static FirstCause with(FirstCause cause, String text, String trace) {
    return new FirstCause(cause.worker(), cause.rank(), cause.step(), text, trace);
  }

  private void blame(Failure failure, String what) {
    blamed = failure.generation();
    String advice = resumeAdvice(failure);
    String text = what + advice;
    String error = failure.error();
    if (firstCause == null || failure.step() > Math.max(0, firstCause.step() - 1)) {
      firstCause =
          new FirstCause(failure.worker().toString(), failure.rank(), stepOf(failure), text, error);
      return;
    }
    String first = firstCause.trace().split("\\n?" + LAST, 2)[0];
    boolean same = !error.isEmpty() && error.equals(first) && advice.isEmpty();
    String last =
        (first.isEmpty() ? "" : "\n") + LAST + text + (error.isEmpty() ? "" : "\n" + error);
    firstCause = with(firstCause, firstCause.text(), same ? first : first + last);
  }

  /** Added arguments are the first suspect when a script that ran before fails at its start. */
  private String resumeAdvice(Failure failure) {
    var worker = job.spec().worker();
    String arguments = worker.environment().get("MUSTER_RESUME_ARGS");
    boolean restarted =
        failure.generation().number() > 1 && (job.hasStandIns() || job.startStep() == 0);
    boolean early = failure.kind() == FailureKind.USER_ERROR && failure.step() <= 0;
    return arguments != null && restarted && early
        ? "; no step was seen after this restart: check that the script takes --resume-args '%s'"
            .formatted(arguments)
        : "";
  }

  /**
   * Returns the step of a failure, which follows the last committed step; -1 if the worker was in
   * no group, or steps are unknown.
   */
  private long stepOf(Failure failure) {
    return failure.rank() < 0 || failure.step() < 0
        ? -1
        : Math.min(failure.step() + 1, job.spec().steps());
  }

  /** The failure rate excludes the user's own errors, which would recur at any save interval. */
  private void countAsFailure(Failure failure) {
    if (failure.kind() == FailureKind.INFRASTRUCTURE || failure.kind() == FailureKind.HANG) {
      exposure.failed();
    }
  }

  /**
   * Records a worker whose exit was not seen: until its agent reports the cause, the failure is
   * charged as an infrastructure failure.
   */
  public void awaitCause(WorkerId worker) {
    unexplained.await(worker);
  }

  /**
   * Charges a failure again by its actual kind when an agent reports the exit late. Returns empty
   * if the exit explains no earlier failure.
   */
  Optional<Verdict> explained(ToMaster.WorkerExited exited, Effects<JobEvent> fx) {
    return unexplained
        .explain(exited)
        .map(assumed -> recharge(assumed, actual(assumed, exited), fx));
  }

  private Failure actual(Failure assumed, ToMaster.WorkerExited exited) {
    var kind = FailureKind.of(job.spec().worker(), exited.exit(), exited.error());
    boolean same = assumed.worker().equals(exited.worker());
    return new Failure(
        exited.worker(),
        same ? assumed.rank() : job.group().rankOf(exited.worker()).orElse(-1),
        assumed.generation(),
        assumed.step(),
        kind,
        exited.exit(),
        exited.error());
  }

  private Verdict recharge(Failure assumed, Failure actual, Effects<JobEvent> fx) {
    var verdict = ownError(budget.recharge(assumed, actual), actual);
    budget = verdict.budget();
    say(verdict, actual, fx);
    exposure.mistaken();
    countAsFailure(actual);
    if (firstCause != null && !firstCause.trace().contains(LAST)) {
      firstCause = null; // the first cause was the assumed failure
    }
    blame(
        actual,
        "rank %d (worker %s) ended with %s while its node was disconnected"
            .formatted(actual.rank(), actual.worker(), actual.exit()));
    return verdict;
  }
}
