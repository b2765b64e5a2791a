package dev.muster.master.job.end;

import dev.muster.master.budget.CrashLoop;
import dev.muster.master.budget.Failure;
import dev.muster.master.budget.Kill;
import dev.muster.master.budget.Verdict;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.core.Effects;

/**
 * Applies {@link CrashLoop} to a job. Spares have a series of their own: it delays the next spare
 * while a group trains, and never ends the job.
 */
public final class Restarts {
  /** The status of a job during a back-off. */
  public static final String WAITING = "waiting before the next restart";

  private static final String BACKOFF = "restart.backoff";
  private static final long RANK_BACKOFF_MAX_NS = 30_000_000_000L;

  /** Each killed spare is charged to the restart budget, which has to last for a long job. */
  private static final long SPARE_BACKOFF_MAX_NS = 3_600_000_000_000L;

  private final JobView job;
  private CrashLoop ranks = CrashLoop.NONE;
  private CrashLoop spares = CrashLoop.NONE;

  /** No worker has been killed yet. */
  public Restarts(JobView job) {
    this.job = job;
  }

  /** The user has resumed the job. */
  void forget() {
    ranks = CrashLoop.NONE;
    spares = CrashLoop.NONE;
  }

  /** The verdict of the restart budget, unless restarting cannot help. */
  Verdict judge(Verdict verdict, Failure failure, Effects<JobEvent> fx) {
    Kill kill = failure.kill();
    int limit = job.config().maxKillsWithoutProgress();
    if (kill == null || limit == 0 || !(verdict instanceof Verdict.Restart)) {
      return verdict;
    }
    if (failure.rank() < 0 && job.phase() == Phase.TRAINING) {
      spareKilled(kill, fx);
      return verdict;
    }
    var before = ranks;
    ranks = ranks.after(failure, kill);
    var end = ranks.end(failure, kill, limit);
    if (end.isPresent()) {
      return new Verdict.DoNotRequeue(verdict.budget(), end.get());
    }
    if (ranks.kills() > Math.max(1, before.kills())) {
      fx.note(
          BACKOFF,
          "%d kills in a row with no progress between them: the next process starts in %.0f s"
              .formatted(ranks.kills(), ranks.backoffNs(fx.nowNs(), RANK_BACKOFF_MAX_NS) / 1e9));
    }
    return verdict;
  }

  private void spareKilled(Kill kill, Effects<JobEvent> fx) {
    var before = spares;
    spares = spares.afterSpare(kill);
    if (spares.kills() > Math.max(1, before.kills())) {
      fx.note(
          BACKOFF,
          "%d spares in a row were killed%s: training continues, the next spare starts in %.0f s"
              .formatted(
                  spares.kills(),
                  kill.evidence().remark(),
                  spares.backoffNs(fx.nowNs(), SPARE_BACKOFF_MAX_NS) / 1e9));
    }
  }

  /** A managed worker has finished starting. */
  public void started() {
    spares = spares.afterStart();
  }

  /** Whether new processes have to wait; {@link JobEvent.Recheck} follows then. */
  public boolean backOff(Effects<JobEvent> fx) {
    long waitNs =
        job.phase() == Phase.TRAINING
            ? spares.backoffNs(fx.nowNs(), SPARE_BACKOFF_MAX_NS)
            : ranks.backoffNs(fx.nowNs(), RANK_BACKOFF_MAX_NS);
    if (waitNs > 0) {
      fx.timer("backoff", waitNs, new JobEvent.Recheck());
    }
    return waitNs > 0;
  }
}
