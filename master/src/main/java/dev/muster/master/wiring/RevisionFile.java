package dev.muster.master.wiring;

import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.StorageKey;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the newest revision that has trained, for masters whose journal lacks it, such as the
 * masters of a named run's next round. The file is in the run folder. In a named run, that file has
 * the revision of the run's record, and a newer revision is stored as a {@link SignedRevision}.
 *
 * @param place the checkpoint location of a named run; the run folder of any other run
 * @param key null unless the run is named; the same holds for {@code runId}
 */
record RevisionFile(RunFolder folder, String place, StorageKey key, String runId) {
  private static final Logger LOG = LoggerFactory.getLogger(RevisionFile.class);
  private static final String FILE = SignedRevision.FILE;
  private static final int ATTEMPTS = 10;
  private static final int PAUSE_SECONDS = 5;

  RevisionFile(RunFolder folder) {
    this(folder, folder.root().toString(), null, null);
  }

  static RevisionFile ofNamedRun(RunFolder folder, String place) throws IOException {
    var key = new StorageKey(Secret.read(folder.authority()), folder.run().name());
    var id = Files.exists(folder.runId()) ? Files.readString(folder.runId()) : "";
    return new RevisionFile(folder, place, key, id);
  }

  Revision read() throws IOException {
    var local = inFolder();
    if (key == null) {
      return local;
    }
    var stored = signed().read();
    if (stored.isEmpty()) {
      LOG.warn("{} place={}", SignedRevision.REFUSAL, place);
    }
    return stored.filter(revision -> revision.number() > local.number()).orElse(local);
  }

  private SignedRevision signed() throws IOException {
    return new SignedRevision(Storages.smallFiles(place), key, runId);
  }

  private Revision inFolder() throws IOException {
    var content = Storages.smallFiles(folder.root().toString()).read(FILE);
    return content.isEmpty() ? Revision.NONE : RunJson.value(content.get(), Revision.class);
  }

  /** Returns at once, since an object store may take seconds. */
  void write(Revision revision) {
    var _ = CompletableFuture.runAsync(() -> write(revision, ATTEMPTS));
  }

  private void write(Revision revision, int attempts) {
    try {
      if (read().number() >= revision.number()) {
        return;
      }
      if (key != null) {
        signed().write(revision);
      } else {
        Storages.smallFiles(place).write(FILE, RunJson.bytes(revision));
      }
    } catch (IOException e) {
      LOG.error(
          "cannot record a reload, so a resumed run may take earlier arguments: place={} cause={}",
          place,
          e.toString());
      if (attempts > 1) {
        CompletableFuture.delayedExecutor(PAUSE_SECONDS, TimeUnit.SECONDS)
            .execute(() -> write(revision, attempts - 1));
      }
    }
  }
}
