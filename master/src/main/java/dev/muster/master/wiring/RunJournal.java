package dev.muster.master.wiring;

import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.journal.JournalFile;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SeatStatus;
import dev.muster.raft.RaftLogs;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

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
   * Hands over the entries of a log, after those of an earlier release that the log continues.
   *
   * @throws IOException an entry is damaged or of another format; the message says which
   */
  static void read(RunFolder folder, List<byte[]> log, Consumer<Object> entries)
      throws IOException {
    var codec = new JobCodec();
    var number = new AtomicInteger();
    Consumer<byte[]> decoding =
        bytes -> {
          number.incrementAndGet();
          entries.accept(codec.decode(bytes));
        };
    var earlier = new JournalFile(folder.journal());
    try {
      if (earlier.exists() && (log.isEmpty() || !JobCodec.isBalance(log.getFirst()))) {
        earlier.read(decoding);
      }
      log.forEach(decoding);
    } catch (IllegalStateException damaged) {
      throw new IOException(damaged.getMessage() + "; entry=" + number, damaged);
    }
  }

  /**
   * All that there is; of a named run, the journal of this node's newest round.
   *
   * @throws IOException the journal is missing, in use by a living master, damaged, or of another
   *     format; the message says which
   */
  public static Kept kept(RunFolder folder) throws IOException {
    long round = SeatStatus.read(folder).map(SeatStatus::round).orElse(0L);
    var file =
        Files.exists(folder.journalOfMasters())
            ? folder.journalOfMasters()
            : folder.journalOfRound(round);
    if (!Files.exists(file) && !new JournalFile(folder.journal()).exists()) {
      throw new IOException("no journal: file=" + file);
    }
    var entries = new ArrayList<Object>();
    read(
        folder,
        Files.exists(file) ? RaftLogs.entries(file) : List.of(),
        entry -> {
          if (entry instanceof JournalSnapshot) {
            entries.clear();
          }
          entries.add(entry);
        });
    return Kept.of(entries);
  }
}
