package dev.muster.worker.host;

import dev.muster.state.snapshot.SnapshotPlaces;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits how long snapshots that no run resumes from occupy a host's memory. Their modification
 * times are useless, because writing to mapped memory does not update them, so a file marks since
 * when no agent has used them.
 */
final class KeptSnapshots {
  /** Names a file from which the script of {@code muster slurm} learns which folder to remove. */
  static final String NOTE_VARIABLE = "MUSTER_SHARED_NOTE";

  static final String UNUSED_SINCE = "unused-since";

  private static final Logger LOG = LoggerFactory.getLogger(KeptSnapshots.class);
  private static final Duration UNUSED_MAX = Duration.ofDays(1);

  private KeptSnapshots() {}

  /**
   * An agent starts in this folder.
   *
   * @param note the value of {@link #NOTE_VARIABLE}, or null
   */
  static void inUse(Path shared, String note) throws IOException {
    Files.deleteIfExists(shared.resolve(UNUSED_SINCE));
    try {
      if (note != null) {
        Files.writeString(Path.of(note), shared + "\n");
      }
    } catch (IOException e) {
      LOG.warn("the batch script will not remove this folder: shared={} cause={}", shared, "" + e);
    }
  }

  /** The folder has no agent any more. */
  static void unused(Path shared) throws IOException {
    if (hasSnapshots(shared)) {
      Files.write(shared.resolve(UNUSED_SINCE), new byte[0]);
    }
  }

  /** Removes the folder of another run of this user, if it was found unused long enough ago. */
  static void expire(Path shared, Instant now) throws IOException {
    SharedFolder.requireOwn(shared);
    var mark = shared.resolve(UNUSED_SINCE);
    if (Leftovers.sockets(shared).stream().anyMatch(Leftovers::answers)) {
      Files.deleteIfExists(mark);
    } else if (Files.notExists(mark)) {
      unused(shared);
    } else if (Files.getLastModifiedTime(mark).toInstant().plus(UNUSED_MAX).isBefore(now)) {
      LOG.info("removing snapshots that no run has used for a day: folder={}", shared);
      Checkpoints.deleteTree(shared);
    }
  }

  private static boolean hasSnapshots(Path shared) throws IOException {
    try (var folders = Files.newDirectoryStream(shared, SnapshotPlaces.NODE_PREFIX + "*")) {
      return folders.iterator().hasNext();
    }
  }
}
