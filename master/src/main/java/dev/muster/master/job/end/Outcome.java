package dev.muster.master.job.end;

import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.RunState;
import java.util.List;

/**
 * How a job ends.
 *
 * @param exitCode see {@link ExitCode}
 * @param reason in words, for the result
 */
record Outcome(RunState state, int exitCode, String reason) {
  static Outcome failed(int exitCode, String reason) {
    return new Outcome(RunState.FAILED, exitCode, reason);
  }

  static Outcome cancelled(String reason) {
    return new Outcome(RunState.CANCELLED, ExitCode.CANCELLED, reason);
  }

  /** The script has exited with 0 before the end of its training, and expects another start. */
  static Outcome paused(String reason) {
    return new Outcome(RunState.CANCELLED, ExitCode.SUCCESS, reason);
  }

  static Outcome succeeded(String reason) {
    return new Outcome(RunState.SUCCEEDED, ExitCode.SUCCESS, reason);
  }

  boolean success() {
    return state == RunState.SUCCEEDED;
  }

  /** Returns the job's exit code, which is 0 only for a success without any doubt. */
  int exitCode(List<String> doubts) {
    return success() && !doubts.isEmpty() ? ExitCode.IN_DOUBT : exitCode;
  }

  Outcome with(String more) {
    return new Outcome(state, exitCode, reason + more);
  }

  /** Returns the failure of a job that did all its work, but lost a part of the result. */
  Outcome but(String lost, int newExitCode) {
    return failed(newExitCode, reason + ", but " + lost);
  }
}
