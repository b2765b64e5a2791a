package dev.muster.master.budget;

import dev.muster.protocol.job.JobSpec;
import java.util.Set;

/**
 * Decides whether an error of the script itself is worth a restart. Pure.
 *
 * <p>A script that has nothing to resume from would train again from step 0, over the files that it
 * has saved, and probably meet the same error. torchrun exits instead, and so does Muster, unless
 * the user has asked for restarts.
 */
public final class OwnErrorRule {
  /** How a shell reports that SIGKILL or SIGTERM has ended its child. */
  private static final Set<Integer> CHILD_KILLED = Set.of(128 + 9, 128 + 15);

  /** How PyTorch reports that a process of a data loader was killed. */
  private static final String LOADER_KILLED = "is killed by signal: Killed";

  private OwnErrorRule() {}

  /**
   * Returns the verdict of the restart budget, unless that would restart a script from step 0 after
   * its own error.
   *
   * @param resumable whether a restart would continue from saved state or from living replicas
   */
  public static Verdict judge(Verdict verdict, Failure failure, JobSpec job, boolean resumable) {
    boolean unasked = job.worker().script() && job.maxRestarts() == JobSpec.AUTO_RESTARTS;
    if (verdict instanceof Verdict.Restart && unasked && !resumable && isOwn(failure)) {
      return new Verdict.Failed(
          verdict.budget(),
          RestartBudget.describe(failure)
              + "; not restarted, because Muster knows of nothing to resume from, and the script"
              + " would begin again over its own files; pass --max-restarts N to restart it"
              + " anyway");
    }
    return verdict;
  }

  /** Ranks whose collectives do not match are treated as hung, and have a limit of their own. */
  private static boolean isOwn(Failure failure) {
    return failure.kind() == FailureKind.USER_ERROR
        && !failure.isMismatch()
        && !PeerLoss.ofBackend(failure.error())
        && !CHILD_KILLED.contains(failure.exit().code())
        && !failure.error().contains(LOADER_KILLED);
  }
}
