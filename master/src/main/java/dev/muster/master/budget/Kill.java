package dev.muster.master.budget;

import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.message.ToMaster;
import java.util.Optional;

/**
 * The end of a worker process by a signal, as its agent saw it. The loss of a node is not a kill:
 * it says nothing about what a restart on another node would do.
 *
 * @param launchedNs when the process was ordered
 * @param ready whether it had finished starting
 */
public record Kill(long launchedNs, long atNs, boolean ready, ExitEvidence evidence) {
  private static final long LONG_LIFE_NS = 60_000_000_000L;

  /** Loading a model or a data set that does not fit can take many minutes. */
  private static final long LONG_LIFE_BEFORE_OOM_NS = 30 * LONG_LIFE_NS;

  /** Empty if the process exited by itself, or its agent did not see it fail. */
  public static Optional<Kill> of(
      ToMaster.WorkerExited exited, long launchedNs, boolean ready, long nowNs) {
    return Optional.ofNullable(exited.evidence())
        .filter(evidence -> exited.exit().signal() != 0)
        .map(evidence -> new Kill(launchedNs, nowNs, ready, evidence));
  }

  /** Whether the process lived so long that it is assumed to have done useful work. */
  boolean livedLong() {
    return atNs - launchedNs >= (evidence.outOfMemory() ? LONG_LIFE_BEFORE_OOM_NS : LONG_LIFE_NS);
  }
}
