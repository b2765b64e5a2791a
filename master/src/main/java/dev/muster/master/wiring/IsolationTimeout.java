package dev.muster.master.wiring;

import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Decides when a master without a leader stops waiting for one. The run may have ended while it was
 * cut off, with no master left to notify it. Pure.
 */
final class IsolationTimeout {
  /**
   * How long to wait while the other masters' hosts are up but no master listens there: longer than
   * a master takes to restart.
   */
  static final long GONE_NS = TimeUnit.SECONDS.toNanos(60);

  /** Agents of the run have given up long before. */
  static final long SILENT_NS = TimeUnit.MINUTES.toNanos(10);

  private boolean everLed; // before that masters are still to be started
  private long ledNs;
  private long listensNs;

  /**
   * Looks again.
   *
   * @param led whether there is a leader, as far as this master knows
   * @param gone whether no master listens at any of the other addresses
   * @return why it ends; empty: it waits on
   */
  Optional<String> look(long nowNs, boolean led, boolean gone) {
    everLed |= led;
    ledNs = led || !everLed ? nowNs : ledNs;
    listensNs = gone && !led ? listensNs : nowNs;
    boolean allGone = everLed && nowNs - listensNs >= GONE_NS;
    if (!allGone && nowNs - ledNs < SILENT_NS) {
      return Optional.empty();
    }
    return Optional.of(
        (allGone
                ? "no other master of this run runs any more"
                : "no other master of this run has been seen for %d minutes"
                    .formatted(TimeUnit.NANOSECONDS.toMinutes(SILENT_NS)))
            + ": the run has ended meanwhile, and its result is on their hosts, or it"
            + " continues without this master; run the same command to start this master again");
  }
}
