package dev.muster.simulator.cluster;

import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.journal.Replay;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.wiring.JournalSnapshots;
import dev.muster.protocol.core.Buggified;
import java.io.IOException;
import java.util.List;
import java.util.function.Supplier;

/**
 * The core of a new master as its journal leaves it.
 *
 * @param different entries that were decided otherwise than they say
 * @param lastNs when the last entry was written, by the clock of who did; 0: there is none
 */
public record ResumedMaster(Job core, List<JournalEntry> different, long lastNs) {

  /**
   * Reads a journal, in one of two ways.
   *
   * @param fresh makes cores that know nothing
   * @param balanced the later half is read, after the bytes that a journal keeps of the state there
   * @param again takes the ways that the former master took
   */
  static ResumedMaster of(
      List<JournalEntry> journal,
      Supplier<Job> fresh,
      JobConfig config,
      boolean balanced,
      Buggified again) {
    int read = balanced ? journal.size() / 2 : 0;
    var core = fresh.get();
    if (read > 0) {
      core.replay(journal.subList(0, read), again);
      core = balanced(core, fresh.get(), config, new Replay(journal.get(read - 1).atNs(), again));
    }
    return resumed(core, journal, read, again);
  }

  /** Reads the common log of several masters, which may begin with a {@link JournalSnapshot}. */
  public static ResumedMaster ofLog(
      List<Object> entries, Supplier<Job> fresh, JobConfig config, Buggified again) {
    boolean balanced = !entries.isEmpty() && entries.getFirst() instanceof JournalSnapshot;
    var core = fresh.get();
    if (balanced) {
      into(core, (JournalSnapshot) entries.getFirst(), config);
    }
    var journal =
        entries.stream()
            .map(entry ->
                entry instanceof JournalSnapshot(var carried, _) ? carried : (JournalEntry) entry)
            .toList();
    return resumed(core, journal, balanced ? 1 : 0, again);
  }

  private static ResumedMaster resumed(
      Job core, List<JournalEntry> journal, int read, Buggified again) {
    return new ResumedMaster(
        core,
        core.replay(journal.subList(read, journal.size()), again),
        journal.isEmpty() ? 0 : journal.getLast().atNs());
  }

  private static Job balanced(Job core, Job fresh, JobConfig config, Replay fx) {
    var carried = core.carryForward(fx);
    return carried.isEmpty() // a job that ends needs no balance
        ? core
        : into(fresh, JournalSnapshots.of(core, config, carried.get()), config);
  }

  private static Job into(Job fresh, JournalSnapshot balance, JobConfig config) {
    try {
      return JournalSnapshots.into(fresh, balance, config);
    } catch (IOException unreadable) {
      throw new IllegalStateException(unreadable);
    }
  }
}
