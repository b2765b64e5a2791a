package dev.muster.worker.runtime;

import dev.muster.protocol.local.Activity;
import dev.muster.protocol.local.ControlPage;
import java.util.EnumMap;
import java.util.Map;
import java.util.Optional;

/**
 * What the step thread spends its time on, by looks from beside it: right to some percent over
 * seconds, and free for the step. One thread.
 */
final class SpentTime {
  private final ControlPage page;
  private final Map<Activity, Long> spentNs = new EnumMap<>(Activity.class);
  private long lookedNs;

  SpentTime(ControlPage page, long nowNs) {
    this.page = page;
    this.lookedNs = nowNs;
  }

  void look(long nowNs) {
    long sinceNs = nowNs - lookedNs;
    lookedNs = nowNs;
    activity(page.phase())
        .ifPresent(activity -> page.spentNs(activity, spentNs.merge(activity, sinceNs, Long::sum)));
  }

  /** Of a step; empty outside of steps. */
  private static Optional<Activity> activity(ControlPage.Phase phase) {
    return switch (phase) {
      case COMPUTING -> Optional.of(Activity.COMPUTE);
      case WAITING, AGREEING -> Optional.of(Activity.WAIT);
      case APPLYING -> Optional.of(Activity.UPDATE);
      case STARTING, IDLE, JOINING, RESTORING, FINISHED, TAIL, RUNNING -> Optional.empty();
    };
  }
}
