package dev.muster.master.budget;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.GpuFault;
import dev.muster.protocol.job.JobSpec;
import java.util.Optional;

/**
 * How many failures a job has had and how many it may have; immutable.
 *
 * <p>User errors, infrastructure failures (with hangs) and preemptions are counted apart, so that
 * preempted machines never eat the budget of the user's own errors. A generation is one incident:
 * the first failure by the master's clock is its cause and is charged, later ones of the same or an
 * older generation are {@link Verdict.Secondary}. Failures outside a group ({@link
 * Generation#NONE}) are incidents of their own.
 *
 * @param charged newest generation that has been charged
 * @param repeat the latest failure and how often in a row it came back at the same step; a step
 *     committed in between starts anew
 */
public record RestartBudget(
    Limits limits,
    int userErrors,
    int infrastructureFailures,
    int hangs,
    int preemptions,
    Generation charged,
    Repeat repeat) {

  /** Exit code by which a worker itself asks never to be restarted. */
  static final int NEVER_RESTART = 93;

  private static final int SIGKILL = 9;

  /** At one step, these end the job: no machine is to blame for them. */
  private static final int MISMATCHES = 2;

  /**
   * @param userErrors tolerated; too small: a flaky data read ends the job, too large: hours lost
   *     on a bug
   * @param infrastructureFailures signals, lost nodes and hangs tolerated before the job is handed
   *     back
   * @param sameFailure how often in a row the same failure may meet the same step before the step
   *     counts as poisoned
   */
  public record Limits(int userErrors, int infrastructureFailures, int sameFailure) {
    public static Limits of(JobSpec job) {
      return new Limits(job.restartLimit(), job.maxInfrastructureFailures(), 3);
    }
  }

  /**
   * @param step -1 when unknown; such failures never count as the same
   */
  public record Repeat(String cause, long step, int times) {
    static final Repeat NONE = new Repeat("", -1, 0);

    /**
     * A SIGKILL comes from outside (an operator, the memory killer, a drill), and so do the end of
     * a lease and a fault of a GPU: none speaks against a step, and {@link CrashLoop} limits kills.
     * It may tell of progress, though, that was lost again by the time the same failure comes back.
     */
    Repeat next(Failure failure) {
      boolean fromOutside =
          failure.exit().signal() == SIGKILL
              || failure.exit().equals(Exit.FENCED)
              || GpuFault.causeOf(failure.error()).isPresent();
      if (failure.kind() == FailureKind.INFRASTRUCTURE && fromOutside) {
        return failure.step() > step ? NONE : this;
      }
      boolean same = step >= 0 && step == failure.step() && cause.equals(failure.cause());
      return new Repeat(failure.cause(), failure.step(), same ? times + 1 : 1);
    }
  }

  public static RestartBudget of(Limits limits) {
    return new RestartBudget(limits, 0, 0, 0, 0, Generation.NONE, Repeat.NONE);
  }

  /** User errors that may still come without ending the job. */
  public int restartsRemaining() {
    return Math.max(0, limits.userErrors() - userErrors);
  }

  /** Judges one failure. Pure: the new budget is in the verdict. */
  public Verdict charge(Failure failure) {
    return charge(failure, false);
  }

  /**
   * @param first nothing of this job has ever got anywhere: one that cannot begin is not started
   *     again; later the same words may tell of a disk that is away for a moment
   */
  public Verdict charge(Failure failure, boolean first) {
    if (StartupError.isLauncher(failure)) {
      return new Verdict.Refused(counted(failure), failure.error());
    }
    if (first && !isSecondary(failure) && cannotBegin(failure)) {
      return new Verdict.Failed(
          counted(failure),
          describe(failure) + "; it cannot start and is not restarted: fix it first");
    }
    if (isSecondary(failure)) {
      return new Verdict.Secondary(
          this, describe(failure) + " follows from an earlier failure of generation=" + charged);
    }
    return judged(failure);
  }

  private static boolean cannotBegin(Failure failure) {
    return failure.kind() == FailureKind.USER_ERROR && StartupError.is(failure);
  }

  private Verdict judged(Failure failure) {
    RestartBudget after = counted(failure);
    return after
        .end(failure)
        .orElseGet(() ->
            new Verdict.Restart(
                after, describe(failure) + "; restarting: " + after.spent(failure.kind())));
  }

  /**
   * Judges a failure that was charged as another one before anybody knew how it came about.
   *
   * @param assumed as it was charged; it was no {@link Verdict.Secondary}
   */
  public Verdict recharge(Failure assumed, Failure actual) {
    var kind = assumed.kind();
    var before =
        new RestartBudget(
            limits,
            userErrors - one(kind, FailureKind.USER_ERROR),
            infrastructureFailures - one(kind, FailureKind.INFRASTRUCTURE),
            hangs - one(kind, FailureKind.HANG),
            preemptions - one(kind, FailureKind.PREEMPTION),
            charged,
            repeat);
    return before.judged(actual);
  }

  private boolean isSecondary(Failure failure) {
    return !failure.generation().equals(Generation.NONE) && !charged.isBefore(failure.generation());
  }

  private RestartBudget counted(Failure failure) {
    FailureKind kind = failure.kind();
    return new RestartBudget(
        limits,
        userErrors + one(kind, FailureKind.USER_ERROR),
        infrastructureFailures + one(kind, FailureKind.INFRASTRUCTURE),
        hangs + one(kind, FailureKind.HANG),
        preemptions + one(kind, FailureKind.PREEMPTION),
        charged.isBefore(failure.generation()) ? failure.generation() : charged,
        kind == FailureKind.PREEMPTION ? repeat : repeat.next(failure));
  }

  private static int one(FailureKind actual, FailureKind counted) {
    return actual == counted ? 1 : 0;
  }

  /**
   * The whole rule, first match wins: preempted, asked never to restart, repeated mismatch,
   * poisoned step, user errors, infrastructure.
   */
  private Optional<Verdict> end(Failure failure) {
    if (failure.kind() == FailureKind.PREEMPTION) {
      return Optional.empty();
    }
    if (failure.exit().code() == NEVER_RESTART) {
      return Optional.of(
          new Verdict.DoNotRequeue(this, describe(failure) + " asks never to be restarted"));
    }
    if (failure.isMismatch() && repeat.times() >= MISMATCHES) {
      return Optional.of(
          new Verdict.DoNotRequeue(
              this,
              "the ranks' collectives did not match in step "
                  + (failure.step() + 1)
                  + " for the second time, so another restart would not help; change the program so"
                  + " that all ranks of a group call the same collectives in the same order, with"
                  + " the same sizes and types, then resume the run"));
    }
    if (failure.kind() == FailureKind.USER_ERROR && userErrors > limits.userErrors()) {
      return Optional.of(
          new Verdict.Failed(
              this, describe(failure) + "; budget used up: " + spent(failure.kind())));
    }
    if (repeat.step() >= 0 && repeat.times() >= limits.sameFailure()) {
      return Optional.of(
          new Verdict.DoNotRequeue(
              this,
              describe(failure)
                  + "; no progress: the same failure occurred at step="
                  + repeat.step()
                  + " times="
                  + repeat.times()
                  + " in a row; "
                  + advice(failure)));
    }
    if (failure.kind() != FailureKind.USER_ERROR
        && infrastructureFailures + hangs > limits.infrastructureFailures()) {
      return Optional.of(
          new Verdict.Requeue(
              this,
              describe(failure)
                  + "; budget used up: "
                  + spent(failure.kind())
                  + "; run the job again elsewhere"));
    }
    return Optional.empty();
  }

  /** A program that exits with 0 leaves no trace that a user could look at. */
  private static String advice(Failure failure) {
    return failure.exit().success() && failure.rank() < 0
        ? "the program ended before it joined the other workers. If a Python script or one of its"
            + " modules has a call of muster.elastic, each worker has to reach that call; otherwise"
            + " remove the call, or run without --elastic"
        : "look at the first cause before running it again";
  }

  private String spent(FailureKind kind) {
    return switch (kind) {
      case USER_ERROR -> "userErrors=" + userErrors + " maxRestarts=" + limits.userErrors();
      case INFRASTRUCTURE, HANG ->
          "infrastructureFailures="
              + infrastructureFailures
              + " hangs="
              + hangs
              + " maxInfrastructureFailures="
              + limits.infrastructureFailures();
      case PREEMPTION -> "preemptions=" + preemptions + ", not charged";
    };
  }

  static String describe(Failure failure) {
    return "worker="
        + failure.worker()
        + " rank="
        + failure.rank()
        + " generation="
        + failure.generation()
        + " step="
        + failure.step()
        + " ended by "
        + failure.kind()
        + " ("
        + failure.headline()
        + ")";
  }
}
