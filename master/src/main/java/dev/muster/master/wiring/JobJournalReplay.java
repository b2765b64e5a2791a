package dev.muster.master.wiring;

import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.journal.JournalSummary;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.journal.ObjectGraph;
import dev.muster.worker.actor.Clock;
import java.io.IOException;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Brings a job's core to where its journal ends, entry by entry: none is kept, as there may be
 * millions that an older version wrote. For one thread at a time.
 */
final class JobJournalReplay {
  private static final Logger LOG = LoggerFactory.getLogger(JobJournalReplay.class);

  private final JobConfig config;
  private Job job;
  private JobEvent.Carried inShort; // null: the core itself knows all
  private long atNs;
  private int entries;
  private int different;

  JobJournalReplay(JobConfig config) {
    this.config = config;
    this.job = new Job(config);
  }

  /** The next one of the journal. */
  void read(Object entry) {
    entries++;
    if (entry instanceof JournalSnapshot balance) {
      begin(balance);
    } else {
      replay((JournalEntry) entry);
    }
  }

  private void begin(JournalSnapshot balance) {
    entries = 1;
    atNs = balance.carried().atNs();
    try {
      job = JournalSnapshots.job(balance, config);
      inShort = null;
    } catch (ObjectGraph.ChangedException other) {
      LOG.info(
          "another version wrote the job's state snapshot; using the journal's summary instead:"
              + " {}",
          other.getMessage());
      inShort = (JobEvent.Carried) balance.carried().event();
    } catch (IOException damaged) {
      throw new IllegalStateException(
          "the journal cannot be read: reason=" + damaged.getMessage() + "; it is damaged",
          damaged);
    }
  }

  private void replay(JournalEntry entry) {
    atNs = entry.atNs();
    if (inShort != null) {
      inShort = JournalSummary.with(inShort, entry.event());
    } else if (!job.replay(entry).same() && different++ == 0) {
      LOG.warn(
          "a replayed decision differs from the journal: event={} journal={}",
          entry.event(),
          entry.decisions());
    }
  }

  /** How many there are since the last balance. */
  int entries() {
    return entries;
  }

  /** Goes on from the newest entry. */
  Clock clock() {
    return entries == 0 ? Clock.SYSTEM : Clock.after(atNs);
  }

  /** The core; all entries have been read. */
  Job job() {
    if (different > 1) {
      LOG.warn("the decisions of {} more entries differ too", different - 1);
    }
    if (inShort != null) {
      job = new Job(config);
      job.replay(new JournalEntry(atNs, inShort, List.of()));
      inShort = null;
    }
    return job;
  }
}
