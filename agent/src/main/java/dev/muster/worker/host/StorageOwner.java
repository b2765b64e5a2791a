package dev.muster.worker.host;

import static dev.muster.state.storage.VersionedFiles.RECORD;

import dev.muster.protocol.run.RunJson;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.VersionedFiles;
import java.io.IOException;
import java.util.Optional;

/**
 * The named run that a checkpoint location belongs to. A manifest has only the run's name, which a
 * run that starts over shares with its predecessor.
 */
record StorageOwner(String id) {
  /**
   * Returns the id in the newest record. A deleted or damaged record is restored by its own run.
   */
  static Optional<String> read(SmallFiles files) throws IOException {
    var versions = VersionedFiles.versions(files, RECORD);
    return versions.isEmpty()
        ? Optional.empty()
        : files.read(VersionedFiles.file(RECORD, versions.getFirst())).flatMap(StorageOwner::idIn);
  }

  private static Optional<String> idIn(byte[] record) {
    try {
      return Optional.ofNullable(RunJson.value(record, StorageOwner.class)).map(StorageOwner::id);
    } catch (IOException damaged) {
      return Optional.empty();
    }
  }
}
