package dev.muster.worker.agent;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;

/**
 * The ranks that have a short grace period because they probably hang in a collective. A rank that
 * writes instead may be saving a checkpoint, which a kill would cut short. So each write begins the
 * short period again, within the job's whole grace period.
 */
final class LastWrites {
  private static final long INTERVAL_NS = 1_000_000_000L; // most ranks end before the first count
  private static final long BUSY_BYTES = 100_000; // between two counts; a log takes less
  private static final long UNCOUNTED = Long.MAX_VALUE;

  private record Watch(long graceNs, long latestKillNs, long bytes) {}

  private final Map<WorkerId, Watch> watches = new TreeMap<>();

  /** The worker has just got its signal, and is to be killed after {@code graceNs}. */
  void watch(WorkerId id, long graceNs, long graceNsMax, Effects<AgentEvent> fx) {
    if (graceNs < graceNsMax) {
      countLater(id, new Watch(graceNs, fx.nowNs() + graceNsMax, UNCOUNTED), fx);
    }
  }

  /** Returns the time from now until the kill, if the worker has written since the last count. */
  OptionalLong counted(AgentEvent.WritesCounted count, Effects<AgentEvent> fx) {
    var watch = watches.get(count.worker());
    if (watch == null) {
      return OptionalLong.empty();
    }
    countLater(count.worker(), new Watch(watch.graceNs(), watch.latestKillNs(), count.bytes()), fx);
    return count.bytes() - watch.bytes() < BUSY_BYTES
        ? OptionalLong.empty()
        : OptionalLong.of(Math.clamp(watch.latestKillNs() - fx.nowNs(), 0, watch.graceNs()));
  }

  /** The worker has ended, is being killed, or has got another grace period. */
  void forget(WorkerId id, Effects<AgentEvent> fx) {
    if (watches.remove(id) != null) {
      fx.cancel(due(id).key());
    }
  }

  private void countLater(WorkerId id, Watch watch, Effects<AgentEvent> fx) {
    watches.put(id, watch);
    fx.timer(due(id).key(), INTERVAL_NS, due(id));
  }

  private static AgentEvent.Due due(WorkerId id) {
    return new AgentEvent.Due(AgentEvent.Timer.WRITES, id);
  }
}
