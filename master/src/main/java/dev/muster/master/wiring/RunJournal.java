package dev.muster.master.wiring;

import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.journal.JournalFile;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;

/** The journal of a run, read from its folder without a master. */
public final class RunJournal {
  private RunJournal() {}

  /**
   * What there is of a journal: of a long run, the newest part.
   *
   * @param balance the state with which it begins; null: it is whole
   * @param entries after that, oldest first
   */
  public record Kept(JournalSnapshot balance, List<JournalEntry> entries) {
    /**
     * @param all as they were read; a balance, if there is one, is the first
     */
    static Kept of(List<Object> all) {
      boolean whole = all.isEmpty() || !(all.getFirst() instanceof JournalSnapshot);
      return new Kept(
          whole ? null : (JournalSnapshot) all.getFirst(),
          all.stream().skip(whole ? 0 : 1).map(JournalEntry.class::cast).toList());
    }

    /**
     * The job's core before the first of the entries.
     *
     * @param config as the run was started
     * @throws IOException another version wrote it, or it is damaged
     */
    public Job begin(JobConfig config) throws IOException {
      return balance == null ? new Job(config) : JournalSnapshots.job(balance, config);
    }
  }

  /**
   * Its entries, oldest first; of a long run, those since its last balance.
   *
   * @throws IOException as {@link #kept}
   */
  public static List<JournalEntry> read(RunFolder folder) throws IOException {
    return kept(folder).entries();
  }

  /**
   * All that there is.
   *
   * @throws IOException the journal is missing, in use by a living master, damaged, or of another
   *     format; the message says which
   */
  public static Kept kept(RunFolder folder) throws IOException {
    var file = folder.journal().resolve("master.mv.db");
    if (!Files.isRegularFile(file)) {
      throw new IOException("no journal: file=" + file);
    }
    return Kept.of(decoded(payloads(folder)));
  }

  private static List<byte[]> payloads(RunFolder folder) throws IOException {
    try {
      return new JournalFile(folder.journal()).read();
    } catch (SQLException unreadable) {
      throw new IOException(
          "the journal cannot be opened: folder="
              + folder.journal()
              + " reason="
              + unreadable.getMessage()
              + "; either a running master has locked it, or it is damaged",
          unreadable);
    }
  }

  private static List<Object> decoded(List<byte[]> payloads) throws IOException {
    var codec = new JobCodec();
    var entries = new ArrayList<Object>();
    int number = 0;
    for (var payload : payloads) {
      number++;
      try {
        var entry = codec.decode(payload);
        if (codec.begins(entry)) {
          entries.clear();
        }
        entries.add(entry);
      } catch (IllegalStateException damaged) {
        throw new IOException(
            damaged.getMessage() + "; entry=" + number + " of " + payloads.size(), damaged);
      }
    }
    return entries;
  }
}
