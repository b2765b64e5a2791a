package dev.muster.master.journal;

import dev.muster.raft.LockablePath;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.function.Consumer;
import org.h2.api.ErrorCode;

/**
 * The H2 database in which the only master of a run kept its journal up to release {@code
 * a9c69ac7}. It is only read: the run's log continues it.
 *
 * @param folder the run's {@code journal/}
 */
public record JournalFile(Path folder) {
  private static final String ENTRIES =
      "SELECT \"event_payload\" FROM \"event_journal\" ORDER BY \"sequence_number\"";

  /** Returns whether the run has such a file. */
  public boolean exists() {
    return Files.isRegularFile(folder.resolve("master.mv.db"));
  }

  /**
   * Hands over every entry, oldest first, and keeps none: there may be millions.
   *
   * @throws IOException a master has the file open, or it is damaged
   */
  public void read(Consumer<byte[]> entries) throws IOException {
    try (var connection = DriverManager.getConnection(url(), "", "");
        var statement = connection.createStatement();
        var rows = statement.executeQuery(ENTRIES)) {
      while (rows.next()) {
        entries.accept(rows.getBytes(1));
      }
    } catch (SQLException e) {
      // A master that was killed at its first start has not made the table.
      if (e.getErrorCode() != ErrorCode.TABLE_OR_VIEW_NOT_FOUND_DATABASE_EMPTY_1) {
        throw new IOException(
            "the journal cannot be opened: folder=%s reason=%s; either a running master has locked"
                    .formatted(folder, e.getMessage())
                + " it, or it is damaged",
            e);
      }
    }
  }

  private String url() {
    String path = folder.resolve("master").toAbsolutePath().toString().replace(";", "\\;");
    return "jdbc:h2:file:"
        + LockablePath.of(path)
        + ";ACCESS_MODE_DATA=r;IFEXISTS=TRUE;TRACE_LEVEL_FILE=0;LAZY_QUERY_EXECUTION=1";
  }
}
