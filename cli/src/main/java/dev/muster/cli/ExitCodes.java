package dev.muster.cli;

import dev.muster.protocol.run.ExitCode;

/**
 * Exit codes of every command; 93 (do not requeue) and 94 (in doubt) come from {@code result.json}
 * alone.
 */
public final class ExitCodes {
  public static final int SUCCESS = 0;
  public static final int FAILED = 1;
  public static final int USAGE = 2;

  /** What was to be judged could not be: a drill or a journal is broken. */
  public static final int BROKEN = 3;

  public static final int REQUEUE = 75;

  private ExitCodes() {}

  /** Of a node that leaves a run: never 0, which a scheduler would take for a finished job. */
  public static int ofLeaving(int signal) {
    return signal == 0 ? REQUEUE : signal(signal);
  }

  /** Returns whether a run with this code has trained all its steps, in doubt or not. */
  public static boolean isComplete(int code) {
    return code == SUCCESS || code == ExitCode.IN_DOUBT;
  }

  public static int signal(int number) {
    return 128 + number;
  }
}
