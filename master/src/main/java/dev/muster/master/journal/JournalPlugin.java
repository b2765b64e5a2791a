package dev.muster.master.journal;

import com.typesafe.config.Config;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import org.apache.pekko.dispatch.Futures;
import org.apache.pekko.persistence.AtomicWrite;
import org.apache.pekko.persistence.PersistentRepr;
import org.apache.pekko.persistence.journal.japi.AsyncWriteJournal;
import scala.concurrent.Future;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Pekko Persistence on a {@link JournalFile}, for events that are byte arrays. The rows are those
 * of pekko-persistence-jdbc, whose query compiler would be the slowest part of a master's start.
 * Every call blocks the plugin's own thread until the database has answered.
 */
final class JournalPlugin extends AsyncWriteJournal {
  /** The number 4 names Pekko's serializer of byte arrays. */
  private static final String INSERT =
      """
      INSERT INTO "event_journal" ("persistence_id", "sequence_number", "writer", "write_timestamp",
        "adapter_manifest", "event_payload", "event_ser_id", "event_ser_manifest")
      VALUES (?, ?, ?, ?, ?, ?, 4, '')
      """;

  private static final String REPLAY =
      """
      SELECT "sequence_number", "event_payload", "adapter_manifest", "writer" FROM "event_journal"
      WHERE "persistence_id" = ? AND "sequence_number" BETWEEN ? AND ?
      ORDER BY "persistence_id", "sequence_number"
      """;

  private static final String HIGHEST =
      """
      SELECT "sequence_number" FROM "event_journal" WHERE "persistence_id" = ?
      ORDER BY "persistence_id" DESC, "sequence_number" DESC FETCH FIRST ROW ONLY
      """;

  private final JournalFile file;
  private Connection connection; // null before the first call

  JournalPlugin(Config config) {
    this.file = new JournalFile(Path.of(config.getString("folder")));
  }

  @Override
  public Future<Iterable<Optional<Exception>>> doAsyncWriteMessages(Iterable<AtomicWrite> writes) {
    return now(() -> insert(writes));
  }

  /** One transaction: all of them are durable, or none is. */
  private List<Optional<Exception>> insert(Iterable<AtomicWrite> writes) throws SQLException {
    var accepted = new ArrayList<Optional<Exception>>();
    try (var insert = prepare(INSERT)) {
      for (var write : writes) {
        for (var event : CollectionConverters.asJava(write.payload())) {
          insert.setString(1, event.persistenceId());
          insert.setLong(2, event.sequenceNr());
          insert.setString(3, event.writerUuid());
          insert.setLong(4, System.currentTimeMillis());
          insert.setString(5, event.manifest());
          insert.setBytes(6, (byte[]) event.payload());
          insert.executeUpdate();
        }
        accepted.add(Optional.empty());
      }
    }
    return accepted;
  }

  @Override
  public Future<Void> doAsyncReplayMessages(
      String id, long from, long to, long most, Consumer<PersistentRepr> replay) {
    return now(() -> {
      try (var select = prepare(REPLAY)) {
        select.setString(1, id);
        select.setLong(2, from);
        select.setLong(3, to);
        var rows = select.executeQuery();
        for (long count = 0; count < most && rows.next(); count++) {
          replay.accept(
              PersistentRepr.apply(
                  rows.getBytes(2),
                  rows.getLong(1),
                  id,
                  rows.getString(3),
                  false,
                  null,
                  rows.getString(4)));
        }
      }
      return null;
    });
  }

  @Override
  public Future<Long> doAsyncReadHighestSequenceNr(String id, long from) {
    return now(() -> {
      try (var select = prepare(HIGHEST)) {
        select.setString(1, id);
        var rows = select.executeQuery();
        return rows.next() ? rows.getLong(1) : 0;
      }
    });
  }

  /** {@link JournalFile#removeBefore} does that, on a thread that no write waits for. */
  @Override
  public Future<Void> doAsyncDeleteMessagesTo(String id, long to) {
    return Futures.failed(new UnsupportedOperationException("see JournalFile.removeBefore"));
  }

  private PreparedStatement prepare(String sql) throws SQLException {
    return connection.prepareStatement(sql);
  }

  /** Runs a transaction on this thread. */
  private synchronized <T> Future<T> now(Callable<T> transaction) {
    try {
      if (connection == null) {
        connection = file.connect();
        connection.setAutoCommit(false);
      }
      T result = transaction.call();
      connection.commit();
      return Futures.successful(result);
    } catch (Exception failed) {
      disconnect();
      return Futures.failed(failed);
    }
  }

  @Override
  public void postStop() {
    disconnect();
  }

  /** Rolls back what was not committed. */
  private synchronized void disconnect() {
    try {
      if (connection != null) {
        connection.close();
      }
    } catch (SQLException broken) {
      // whatever was acknowledged is committed
    }
    connection = null;
  }
}
