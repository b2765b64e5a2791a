package dev.muster.os;

import java.util.OptionalLong;

/**
 * Distinguishes an impatient user's second signal from a duplicate of the first signal: {@code
 * timeout}, Slurm and Kubernetes signal a process and its group, or a whole job. Any thread may
 * call it.
 */
public final class SignalBurst {
  /** A busy machine takes its time to signal all processes of a job. */
  public static final long TOGETHER_NS = 2_000_000_000L;

  /** What a signal asks for. */
  public enum Request {
    FIRST,
    SAME,
    AGAIN
  }

  private OptionalLong firstNs = OptionalLong.empty();

  /**
   * What the signal that has just come asks for.
   *
   * @param nowNs when it came
   */
  public synchronized Request next(long nowNs) {
    if (firstNs.isEmpty()) {
      firstNs = OptionalLong.of(nowNs);
      return Request.FIRST;
    }
    return nowNs - firstNs.getAsLong() < TOGETHER_NS ? Request.SAME : Request.AGAIN;
  }
}
