package dev.muster.worker.host;

import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Sealing;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.restore.CheckpointSource;
import dev.muster.state.storage.CheckpointKey;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.History;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.function.Consumer;

/**
 * Keeps the storages of this process open, because an object store's storage holds a client. Any
 * thread.
 */
final class Stores {
  private final ConcurrentMap<String, Opened> open = new ConcurrentHashMap<>();
  private final Histories histories = new Histories();
  private volatile Consumer<String> user = _ -> {};
  private volatile String runId; // null unless the run is named
  private volatile Secret secret; // null where all workers are threads of this JVM

  /**
   * A storage that is opened at its first use, so that the user of the storage gets any failure.
   */
  final class Opened {
    private final String place;
    private final SpaceClaims claims = new SpaceClaims();
    private final Object commits = new Object();
    private CheckpointStorage storage;
    private SmallFiles files;

    private Opened(String place) {
      this.place = place;
    }

    String place() {
      return place;
    }

    /** Returns the space that the shards of this process are about to fill. */
    SpaceClaims claims() {
      return claims;
    }

    /** Returns the key that signs the run's checkpoints; null if there is no secret. */
    CheckpointKey key() {
      return secret == null ? null : new CheckpointKey(secret);
    }

    /**
     * Opens a checkpoint for a script, which unpickles parts of it.
     *
     * @throws IOException the checkpoint is missing, damaged, or not signed by this run
     */
    CheckpointSource signed(long step, long generation, RunFolder folder) throws IOException {
      var source = CheckpointSource.open(get(), step, generation);
      var run = runId == null ? folder.root().toString() : place;
      return secret == null
          ? source
          : source.signedBy(key(), "muster checkpoints sign " + ShellLine.quoted(run));
    }

    /** See {@link Histories#of}. */
    History historyOf(long generation, long step) {
      return histories.of(generation, step);
    }

    /** Prints a line about this place on the run's console. */
    void say(String line) {
      user.accept(line);
    }

    /** Returns the lock under which the writer of a shard may delete or commit a checkpoint. */
    Object commits() {
      return commits;
    }

    /**
     * Returns the checkpoints of this place.
     *
     * @throws IOException the place cannot be opened
     */
    synchronized CheckpointStorage get() throws IOException {
      if (storage == null) {
        storage = Storages.open(place);
      }
      return storage;
    }

    synchronized SmallFiles smallFiles() throws IOException {
      if (files == null) {
        files = Storages.smallFiles(place);
      }
      return files;
    }

    /** Called before a write: a suspended agent may save before its command notices the new run. */
    void requireOwn() throws IOException {
      if (runId != null && !StorageOwner.read(smallFiles()).orElse(runId).equals(runId)) {
        throw new IOException("another run has begun in the checkpoint location; place=" + place);
      }
    }
  }

  Histories histories() {
    return histories;
  }

  void sayTo(Consumer<String> lines) {
    user = lines;
  }

  void signWith(Secret ofRun) {
    secret = ofRun;
  }

  void belongTo(String namedRunId) {
    runId = namedRunId;
  }

  /** Returns the notes in a place; nothing unless the run is named. */
  Optional<StoredNotes> notes(String place) {
    var sealing = secret == null ? null : new Sealing(secret.derived("notes"));
    return Optional.ofNullable(runId).map(id -> new StoredNotes(of(place), id, sealing));
  }

  /** Returns the storage of a folder or URI. */
  Opened of(String place) {
    return open.computeIfAbsent(place, Opened::new);
  }
}
