package dev.muster.raft;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;

/** Opens logs in files. */
public final class RaftLogs {
  private static final int COMMITS_PER_SNAPSHOT = 5_000;

  private RaftLogs() {}

  /**
   * Like {@link #open}, but on any records, for hosts in virtual time.
   *
   * @param commitsPerSnapshot a low value rewrites the state often; a high value makes a start read
   *     more entries
   */
  public static SharedLog on(
      Records records,
      String own,
      List<String> members,
      int commitsPerSnapshot,
      Random random,
      SharedLog.Host host,
      SharedLog.Listener listener)
      throws IOException {
    return RaftLog.start(
        records, own, members, "simulated", commitsPerSnapshot, random, host, listener);
  }

  /** Number of the newest entry that such a disk has; 0: none. */
  public static long newest(MemoryRecords.Disk disk) {
    return LogStore.newest(disk);
  }

  /**
   * Returns the entries in a file that no member has open. If the log has several members, the list
   * may end with entries that were never committed.
   */
  public static List<byte[]> entries(Path file) throws IOException {
    try (var records = FileRecords.read(file)) {
      var entries = new JournalStateMachine(() -> {});
      new LogStore(records).restored().ifPresent(entries::restore);
      return entries.kept();
    }
  }

  /**
   * Continues the log in the file, or begins a log once all members have met.
   *
   * @param file the log file, which this member alone uses
   * @param own this member's address, which is one of {@code members}
   * @param members the addresses, which are the same for each member
   * @param terms the settings on which all members must agree, as lines of NAME=VALUE
   * @param seed the seed for this member's random numbers
   * @throws IOException the file is in use, cannot be written, or belongs to other members
   */
  public static SharedLog open(
      Path file,
      String own,
      List<String> members,
      String terms,
      long seed,
      SharedLog.Host host,
      SharedLog.Listener listener)
      throws IOException {
    var records = FileRecords.open(file, members.size() > 1);
    try {
      return RaftLog.start(
          records, own, members, terms, COMMITS_PER_SNAPSHOT, new Random(seed), host, listener);
    } catch (IOException | RuntimeException e) {
      records.close();
      throw e;
    }
  }
}
