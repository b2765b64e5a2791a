package dev.muster.master.wiring;

import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.journal.JournalSummary;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.journal.ObjectGraph;
import dev.muster.protocol.Generation;
import dev.muster.protocol.run.WorkerLaunched;
import dev.muster.worker.actor.Clock;
import java.io.IOException;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replays a journal into a job's core. No entry is kept, since an older version may have written
 * millions. For one thread at a time.
 */
final class JobJournalReplay {
  private static final Logger LOG = LoggerFactory.getLogger(JobJournalReplay.class);

  private final JobConfig config;
  private Job job;
  private boolean usesSummary; // false: the core has replayed every entry
  private JobEvent.Carried summary; // summarizes all entries so far
  private long atNs;
  private int entries;
  private int different;

  JobJournalReplay(JobConfig config) {
    this.config = config;
    this.job = new Job(config);
    this.summary = new JobEvent.Carried(Generation.NONE, 0, List.of(), List.of(), config.size());
  }

  /** Replays the next entry of the journal. */
  void read(Object entry) {
    entries++;
    if (entry instanceof JournalSnapshot snapshot) {
      begin(snapshot);
    } else {
      replay((JournalEntry) entry);
    }
  }

  private void begin(JournalSnapshot snapshot) {
    entries = 1;
    atNs = snapshot.carried().atNs();
    summary = (JobEvent.Carried) snapshot.carried().event();
    try {
      job = JournalSnapshots.job(snapshot, config);
      usesSummary = false;
    } catch (ObjectGraph.ChangedException other) {
      LOG.info(
          "another version wrote the job's state snapshot; using the journal's summary instead:"
              + " {}",
          other.getMessage());
      usesSummary = true;
    } catch (IOException damaged) {
      throw new IllegalStateException(
          "the journal cannot be read: reason=" + damaged.getMessage() + "; it is damaged",
          damaged);
    }
  }

  private void replay(JournalEntry entry) {
    atNs = entry.atNs();
    if (usesSummary && config.job().worker().hasStandIns() && beginsMaster(entry.event())) {
      continueFromSummary(); // as that master did, if it was of this version
    }
    summary = JournalSummary.with(summary, entry.event());
    if (usesSummary) {
      return;
    }
    var replayed = job.replay(entry);
    if (config.job().worker().hasStandIns()
        && launches(replayed.decisions())
        && !launches(entry.decisions())) {
      // Earlier releases started a command without stand-ins, so its events form no group here.
      LOG.info("another version wrote the journal of this command; using its summary instead");
      usesSummary = true;
    } else if (!replayed.same() && different++ == 0) {
      LOG.warn(
          "a replayed decision differs from the journal: event={} journal={}",
          entry.event(),
          entry.decisions());
    }
  }

  /** Returns the number of entries since the last state snapshot. */
  int entries() {
    return entries;
  }

  /** Returns a clock that continues from the time of the newest entry. */
  Clock clock() {
    return entries == 0 ? Clock.SYSTEM : Clock.after(atNs);
  }

  /** Returns the core. Call this after all entries have been read. */
  Job job() {
    if (different > 1) {
      LOG.warn("the decisions of {} more entries differ too", different - 1);
    }
    if (usesSummary) {
      continueFromSummary();
    }
    return job;
  }

  private static boolean launches(List<String> decisions) {
    return decisions.stream().anyMatch(decision -> WorkerLaunched.decided(decision).isPresent());
  }

  private static boolean beginsMaster(JobEvent event) {
    return event instanceof JobEvent.Revised
        || event instanceof JobEvent.Started
        || event instanceof JobEvent.Reopened;
  }

  private void continueFromSummary() {
    job = new Job(config);
    job.replay(new JournalEntry(atNs, summary, List.of()));
    usesSummary = false;
  }
}
