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
   * The same on other records than a file's, for hosts in virtual time.
   *
   * @param commitsPerSnapshot few: much is written again and again; many: a start reads more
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
   * Returns the entries in a file that no member has open. Those of one of several members may end
   * with some that were never committed.
   */
  public static List<byte[]> entries(Path file) throws IOException {
    try (var records = FileRecords.read(file)) {
      var entries = new JournalStateMachine(() -> {});
      new LogStore(records).restored().ifPresent(entries::restore);
      return entries.kept();
    }
  }

  /**
   * Goes on with what the file has, or begins once all members are there.
   *
   * @param file the log file, which this member alone uses
   * @param own one of the members
   * @param members addresses, the same for each
   * @param terms on which all must agree, as lines of NAME=VALUE
   * @param seed the seed for this member's random numbers
   * @throws IOException the file is in use, cannot be written, or is of other members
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
