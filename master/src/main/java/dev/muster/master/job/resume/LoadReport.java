package dev.muster.master.job.resume;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.RestoreProblem;
import java.util.stream.Stream;

/** Interprets the tags in a rank's report that its script has not loaded a saved state. */
public final class LoadReport {
  private LoadReport() {}

  /** Returns whether the state could be read, and the script has not taken it. */
  public static boolean isOfScript(String problem) {
    return isRefusal(problem)
        || Stream.of(
                RestoreProblem.RAISED,
                RestoreProblem.OUTAGE,
                RestoreProblem.HAS_OWN,
                RestoreProblem.SUPERSEDED)
            .anyMatch(tag -> tag.isIn(problem));
  }

  /** Returns whether the rule for resuming has ended the run. */
  public static boolean isRefusal(String problem) {
    return RestoreProblem.REFUSED.isIn(problem) || RestoreProblem.WENT_BACK.isIn(problem);
  }

  /** Returns the line for the user. */
  public static String text(String problem) {
    return isRefusal(problem)
        ? cause(problem)
        : "the saved state was not loaded, because " + cause(problem);
  }

  /** The agent of a managed rank puts the worker's name before the first tag. */
  private static String cause(String problem) {
    return RestoreProblem.untagged(problem.substring(problem.indexOf('[')));
  }

  /** Ends the job if the problem is a refusal, and returns whether it is one. */
  public static boolean endsJob(String problem, JobEndDecision ending, Effects<JobEvent> fx) {
    if (RestoreProblem.WENT_BACK.isIn(problem)) {
      ending.misconfigured(cause(problem), fx);
    } else if (RestoreProblem.REFUSED.isIn(problem)) {
      ending.refuse(cause(problem), fx);
    }
    return isRefusal(problem);
  }
}
