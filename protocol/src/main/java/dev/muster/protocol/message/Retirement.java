package dev.muster.protocol.message;

import java.util.Optional;

/**
 * The exit of a worker that has to be replaced by a new process. A process runs an unchanged script
 * only once, so it retires whenever the script has to run again. That is no failure.
 */
public final class Retirement {
  /** Begins the worker's last message; as in the Python module {@code muster.elastic}. */
  private static final String TAG = "[retires] ";

  private Retirement() {}

  /** Returns the last message of a worker that retires. */
  public static String tagged(String reason) {
    return TAG + reason;
  }

  /** Returns why the worker has retired; empty if it has ended otherwise. */
  public static Optional<String> reason(ToMaster.WorkerExited exited) {
    return Optional.of(exited.error())
        .filter(error -> error.startsWith(TAG))
        .map(error -> error.substring(TAG.length()));
  }
}
