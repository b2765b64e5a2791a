package dev.muster.master.wiring;

import dev.muster.master.budget.RestartBudget;
import dev.muster.master.health.NodeHealth;
import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.journal.ObjectGraph;
import java.io.IOException;
import java.util.Map;

/** Makes {@link JournalSnapshot}s of a job's core, and cores of them. */
public final class JournalSnapshots {
  private JournalSnapshots() {}

  /** The objects that come from the reading master's configuration, since users may change it. */
  private static Map<Class<?>, Object> configured(JobConfig config) {
    return Map.of(
        JobConfig.class, config,
        NodeHealth.Policy.class, config.health(),
        RestartBudget.Limits.class, RestartBudget.Limits.of(config.job()));
  }

  /**
   * Returns a snapshot of the core as it is now.
   *
   * @param carried as the core says
   */
  public static JournalSnapshot of(Job job, JobConfig config, JournalEntry carried) {
    return new JournalSnapshot(carried, ObjectGraph.write(job, configured(config)));
  }

  /**
   * The core as it was there.
   *
   * @throws ObjectGraph.ChangedException another version wrote it
   * @throws IOException it is damaged
   */
  public static Job job(JournalSnapshot balance, JobConfig config) throws IOException {
    return into(new Job(config), balance, config);
  }

  /** Restores a snapshot into a fresh core that the caller has built. */
  public static Job into(Job fresh, JournalSnapshot balance, JobConfig config) throws IOException {
    ObjectGraph.read(balance.state(), fresh, configured(config.with(carried(balance).size())));
    return fresh;
  }

  private static JobEvent.Carried carried(JournalSnapshot balance) {
    return (JobEvent.Carried) balance.carried().event();
  }
}
