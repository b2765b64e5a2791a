package dev.muster.master.wiring;

import dev.muster.master.job.state.JobConfig;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warms up a standby while another master leads: reads the journal as a new leader would, and
 * throws the result away. A JVM that reads it for the first time takes most of a second, in which
 * no master decides. One thread decides, any may read.
 */
final class StandbyWarmUp {
  private static final Logger LOG = LoggerFactory.getLogger(StandbyWarmUp.class);
  private static final long FIRST_NS = TimeUnit.SECONDS.toNanos(5);
  private static final long MOST_NS = TimeUnit.HOURS.toNanos(1);

  private final JobConfig config;
  private long pauseNs = FIRST_NS;
  private long sinceNs;
  private boolean follows;

  StandbyWarmUp(JobConfig config) {
    this.config = config;
  }

  /**
   * Looks again.
   *
   * @param led another master leads
   * @return whether it is time for a warm-up: soon at first, when the journal is short, then less
   *     and less often
   */
  boolean isDue(long nowNs, boolean led) {
    if (!led || !follows) {
      follows = led;
      sinceNs = nowNs;
      return false;
    }
    if (nowNs - sinceNs < pauseNs) {
      return false;
    }
    sinceNs = nowNs;
    pauseNs = Math.min(MOST_NS, 2 * pauseNs);
    return true;
  }

  void replay(List<byte[]> entries) {
    try {
      var reading = new JobJournalReplay(config);
      var codec = new JobCodec();
      entries.forEach(entry -> reading.read(codec.decode(entry)));
      reading.job();
      LOG.debug("warmed up for failover: entries={}", entries.size());
    } catch (RuntimeException broken) { // the leader has read them before
      LOG.warn("cannot read the entries of the Raft log: entries={}", entries.size(), broken);
    }
  }
}
