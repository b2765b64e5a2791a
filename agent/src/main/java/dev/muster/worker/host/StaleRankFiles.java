package dev.muster.worker.host;

import dev.muster.state.snapshot.SnapshotPlaces;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;

/**
 * The records, notes and barriers that the ranks of a run have left in shared memory. A new run in
 * the same run folder gets the same shared folder, and would take them for its own.
 */
final class StaleRankFiles {
  private StaleRankFiles() {}

  /**
   * Removes the ranks' files if the marks of this host's snapshots name only other runs. An agent
   * marks its snapshots after this call, and before it starts a process.
   */
  static void remove(Path shared, String run) throws IOException {
    var entries = entries(shared); // before the marks are read, since other agents start meanwhile
    var owners = new HashSet<String>();
    try (var folders = Files.newDirectoryStream(shared, SnapshotPlaces.NODE_PREFIX + "*")) {
      for (Path folder : folders) {
        owners.add(ownerOf(folder));
      }
    }
    if (!owners.contains(run) && owners.stream().anyMatch(owner -> !owner.isEmpty())) {
      entries.stream().filter(entry -> !isOfAgent(entry)).forEach(Checkpoints::deleteTree);
    }
  }

  /**
   * Removes the ranks' files if this host has no agent and no snapshots, whose mark would name
   * their run.
   */
  static void removeIfUnowned(Path shared) throws IOException {
    var entries = entries(shared);
    if (entries.stream().noneMatch(StaleRankFiles::isOfAgent)) {
      entries.forEach(Checkpoints::deleteTree);
    }
  }

  private static List<Path> entries(Path shared) throws IOException {
    try (var listed = Files.list(shared)) {
      return listed.toList();
    }
  }

  private static String ownerOf(Path snapshots) throws IOException {
    try {
      return Files.readString(snapshots.resolve(SnapshotPlaces.OWNER));
    } catch (NoSuchFileException unmarked) {
      return "";
    }
  }

  private static boolean isOfAgent(Path entry) {
    String name = entry.getFileName().toString();
    return name.startsWith(SnapshotPlaces.NODE_PREFIX)
        || name.endsWith(".sock")
        || name.endsWith(Pages.GROUP_SUFFIX);
  }
}
