package dev.muster.raft;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import org.h2.mvstore.MVMap;
import org.h2.mvstore.MVStore;
import org.h2.mvstore.MVStoreException;
import org.h2.mvstore.type.ByteArrayDataType;
import org.h2.mvstore.type.StringDataType;

/** Records in a file of H2's store, which commits many changes as one and has checksums. */
final class FileRecords implements Records {
  /** The format version, which also covers the contents of the records. Version 2 has notes. */
  private static final int FORMAT = 2;

  private static final int OLDEST = 1;

  private final MVStore store;
  private final MVMap<String, byte[]> records;
  private final boolean syncs;
  private boolean failed;

  private FileRecords(MVStore store, boolean syncs) {
    this.store = store;
    this.syncs = syncs;
    this.records =
        store.openMap(
            "records",
            new MVMap.Builder<String, byte[]>()
                .keyType(StringDataType.INSTANCE)
                .valueType(ByteArrayDataType.INSTANCE));
  }

  /**
   * Opens the file, or creates an empty file.
   *
   * @param syncs whether a flush waits for the disk; otherwise the data survive only the end of
   *     this process
   * @throws IOException another process has the file open, the file cannot be read or written, or a
   *     later version of Muster has written it
   */
  static FileRecords open(Path file, boolean syncs) throws IOException {
    Files.createDirectories(file.getParent());
    return open(file, new MVStore.Builder().autoCommitBufferSize(0), syncs);
  }

  private static FileRecords open(Path file, MVStore.Builder builder, boolean syncs)
      throws IOException {
    try {
      var store = builder.fileName(LockablePath.of(file.toString())).autoCommitDisabled().open();
      var opened = new FileRecords(store, syncs);
      int actual = store.getStoreVersion();
      if (opened.records.isEmpty() || actual >= OLDEST && actual < FORMAT) {
        if (!store.isReadOnly()) {
          store.setStoreVersion(FORMAT);
        }
      } else if (actual != FORMAT) {
        store.closeImmediately();
        throw new IOException(
            ("the masters' log has another format: file=%s expected=%d actual=%d; resume"
                    + " with the version of Muster that wrote it")
                .formatted(file, FORMAT, actual));
      }
      return opened;
    } catch (MVStoreException e) {
      throw new IOException(
          "cannot open the masters' log: file=" + file + " cause=" + e.getMessage(), e);
    }
  }

  /** Opens the file without changing it. */
  static FileRecords read(Path file) throws IOException {
    return open(file, new MVStore.Builder().readOnly(), false);
  }

  private interface Work<T> {
    T now();
  }

  private <T> T done(Work<T> work) throws IOException {
    try {
      return work.now();
    } catch (MVStoreException e) {
      failed = true;
      throw new IOException("the masters' log: " + e.getMessage(), e);
    }
  }

  @Override
  public byte[] get(String name) throws IOException {
    return done(() -> records.get(name));
  }

  @Override
  public void put(String name, byte[] record) throws IOException {
    done(() -> records.put(name, record));
  }

  @Override
  public void remove(String name) throws IOException {
    done(() -> records.remove(name));
  }

  @Override
  public Map<String, byte[]> below(String prefix) throws IOException {
    return done(() -> {
      var matches = new LinkedHashMap<String, byte[]>();
      var cursor = records.cursor(prefix);
      while (cursor.hasNext()) {
        var name = cursor.next();
        if (!name.startsWith(prefix)) {
          break;
        }
        matches.put(name, cursor.getValue());
      }
      return matches;
    });
  }

  @Override
  public void flush() throws IOException {
    done(() -> {
      store.commit();
      if (syncs) {
        store.sync();
      }
      return null;
    });
  }

  @Override
  public boolean failed() {
    return failed;
  }

  @Override
  public void close() {
    store.closeImmediately(); // all committed records were flushed
  }
}
