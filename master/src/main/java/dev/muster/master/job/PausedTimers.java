package dev.muster.master.job;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.ForwardingEffects;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Stops a job's time limits while its master is stalled. Workers that were suspended with it could
 * not make progress, and would otherwise be overdue the moment that all continue. Pure.
 */
public final class PausedTimers implements Core<JobEvent> {
  private static final long PAUSE_NS_MIN = 2_000_000_000L;

  private record Limit(long dueNs, JobEvent event) {}

  private final Core<JobEvent> job;
  private final long gapNsMax;
  private final Map<String, Limit> limits = new LinkedHashMap<>();
  private final Map<JobEvent, String> keys = new IdentityHashMap<>();
  private final Watched watched = new Watched();
  private long awakeNs;

  /**
   * Wraps a job.
   *
   * @param beatNs the job has an event at least this often
   */
  public PausedTimers(Core<JobEvent> job, long beatNs) {
    this.job = job;
    this.gapNsMax = beatNs + PAUSE_NS_MIN;
  }

  @Override
  public void on(JobEvent event, Effects<JobEvent> fx) {
    long gapNs = fx.nowNs() - awakeNs;
    awakeNs += gapNs;
    if (gapNs > gapNsMax) {
      limits.replaceAll((_, limit) -> new Limit(limit.dueNs() + gapNs, limit.event()));
      limits.forEach((key, limit) -> fx.timer(key, limit.dueNs() - awakeNs, limit.event()));
      if (keys.containsKey(event)) {
        return; // The timer fires again later.
      }
    }
    forget(keys.get(event));
    job.on(event, watched.over(fx));
  }

  private void forget(String key) {
    var limit = limits.remove(key);
    if (limit != null) {
      keys.remove(limit.event());
    }
  }

  /**
   * Notes the timers that are longer than a pause. Shorter ones pace the job, and limit nothing.
   */
  private final class Watched extends ForwardingEffects<JobEvent> {
    @Override
    public void timer(String key, long delayNs, JobEvent event) {
      forget(key);
      if (delayNs > gapNsMax) {
        limits.put(key, new Limit(nowNs() + delayNs, event));
        keys.put(event, key);
      }
      super.timer(key, delayNs, event);
    }

    @Override
    public void cancel(String key) {
      forget(key);
      super.cancel(key);
    }
  }
}
