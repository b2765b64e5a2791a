package dev.muster.master.wiring;

import dev.muster.master.job.Job;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.ForwardingEffects;

/**
 * A job's core whose journal gets a balance now and then: so it grows with what is alive, not with
 * the age of the run. A run of some hours has its whole story in it all the same.
 */
public final class CompactingJob implements Core<JobEvent> {
  /** Few: the story of a run is short; many: a master that starts has more to read. */
  static final int ENTRIES = 10_000;

  private final Job job;
  private final JobConfig config;
  private final int most;
  private int entries;

  private final ForwardingEffects<JobEvent> counted =
      new ForwardingEffects<>() {
        @Override
        public void persist(Object entry, JobEvent done) {
          entries++;
          super.persist(entry, done);
        }
      };

  /**
   * Around a core that has read its journal.
   *
   * @param config as the run was started
   * @param entries that the journal has since the last balance
   * @param most that it gets before the next
   */
  public CompactingJob(Job job, JobConfig config, int entries, int most) {
    this.job = job;
    this.config = config;
    this.entries = entries;
    this.most = most;
  }

  @Override
  public void on(JobEvent event, Effects<JobEvent> fx) {
    job.on(event, counted.over(fx));
    if (entries >= most) {
      job.carryForward(counted)
          .ifPresent(carried -> {
            fx.persist(JournalSnapshots.of(job, config, carried), null);
            entries = 0;
          });
    }
  }
}
