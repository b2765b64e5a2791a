package dev.muster.cli.process;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.worker.host.LastSnapshot;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;

/**
 * The snapshots that remain in this host's memory after a run's agents are gone. An agent deletes
 * its snapshots unless the storage lacks their state, or the agent was killed. Remaining snapshots
 * move to the run folder, where a resumed run finds them, and the memory is freed. Snapshots that
 * are too large to move, or find no room on disk, stay in memory.
 */
public final class LeftoverSnapshots {
  /** Moving this much takes a second or two, for which a user who kills a run has to wait. */
  private static final long MOVED_BYTES_MAX = 2L << 30;

  private LeftoverSnapshots() {}

  /** Moves the snapshots to the run folder, and returns the newest step that has all shards. */
  static OptionalLong keep(RunFolder folder) throws IOException {
    Map<List<Long>, Set<Integer>> ranksByState =
        new HashMap<>(); // by step, generation and world size
    for (var shared : folder.sharedOfAllHosts()) {
      for (var memory : ofNodes(shared)) {
        var node = memory.getFileName().toString().substring(SnapshotPlaces.NODE_PREFIX.length());
        var disk = folder.root().resolve("snapshots").resolve(node);
        for (var each : census(memory, disk).complete()) {
          var point = each.point();
          var key = List.of(point.step(), point.generation(), (long) point.worldSize());
          ranksByState.computeIfAbsent(key, k -> new HashSet<>()).add(point.rank());
        }
        move(memory, disk);
      }
    }
    return ranksByState.entrySet().stream()
        .filter(state -> state.getValue().size() == state.getKey().getLast())
        .mapToLong(state -> state.getKey().getFirst())
        .max();
  }

  /**
   * Returns a summary with the steps that agents have saved or kept after the result was written.
   */
  static List<String> addTo(
      List<String> summary, OptionalLong kept, Result result, RunFolder folder) throws IOException {
    var lines = new ArrayList<>(summary);
    var saved = LastSnapshot.takeSavedStep(folder);
    saved.ifPresent(
        step -> lines.add("  saved at the end    step %d, from the last snapshot".formatted(step)));
    if (kept.orElse(0) > saved.orElse(result.checkpointStep())) {
      lines.add(
          "  snapshot            step %d is only on this host; resume the run here to keep it"
              .formatted(kept.getAsLong()));
    }
    return lines;
  }

  /** Returns a line for each folder in which snapshots still take this host's memory. */
  static List<String> inMemory(RunFolder folder) throws IOException {
    var lines = new ArrayList<String>();
    for (var shared : folder.sharedOfAllHosts()) {
      if (ofNodes(shared).stream().anyMatch(LeftoverSnapshots::hasSnapshots)) {
        lines.add(
            "snapshots stay in this host's memory: folder=%s; resume the run here to use them, or"
                    .formatted(shared)
                + " delete that folder to free the memory");
      }
    }
    return lines;
  }

  /** Removes the run's files in shared memory; its snapshots only if asked to. */
  static void freeSharedMemory(RunFolder folder, boolean snapshots) throws IOException {
    for (var shared : folder.sharedOfAllHosts()) {
      delete(shared, path -> snapshots || !isKeptForResume(path));
    }
  }

  /** Without their mark, snapshots would count for any run whose folder is moved to this path. */
  private static boolean isKeptForResume(Path path) {
    if (!path.endsWith(SnapshotPlaces.OWNER)) {
      return path.toString().endsWith(SnapshotPlaces.SUFFIX);
    }
    return hasSnapshots(path.getParent());
  }

  private static boolean hasSnapshots(Path folder) {
    var snapshots = folder.toFile().list((_, name) -> name.endsWith(SnapshotPlaces.SUFFIX));
    return snapshots != null && snapshots.length > 0;
  }

  /** Deletes the paths that the predicate chooses in a folder's tree, which need not exist. */
  public static void delete(Path folder, Predicate<Path> isDeleted) throws IOException {
    if (!Files.isDirectory(folder)) {
      return;
    }
    try (var paths = Files.walk(folder)) {
      for (var path : paths.filter(isDeleted).sorted(Comparator.reverseOrder()).toList()) {
        try {
          Files.deleteIfExists(path);
        } catch (DirectoryNotEmptyException kept) {
          // The folder has files that stay.
        }
      }
    }
  }

  private static List<Path> ofNodes(Path shared) throws IOException {
    var all = new ArrayList<Path>();
    if (Files.isDirectory(shared)) {
      try (var folders = Files.newDirectoryStream(shared, SnapshotPlaces.NODE_PREFIX + "*")) {
        for (var folder : folders) {
          if (!isEmpty(folder)) {
            all.add(folder);
          }
        }
      }
    }
    return all;
  }

  private static boolean isEmpty(Path folder) throws IOException {
    try (var files = Files.list(folder)) {
      return files.findAny().isEmpty();
    }
  }

  private static SnapshotCensus census(Path memory, Path disk) {
    try {
      return SnapshotCensus.of(new SnapshotPlaces(memory, disk, note -> {}));
    } catch (UncheckedIOException unreadable) {
      return new SnapshotCensus(List.of(), List.of());
    }
  }

  /** Uses {@code mv}, which keeps the holes of these mostly sparse files. */
  private static void move(Path memory, Path disk) throws IOException {
    long bytes = census(memory, disk).complete().stream().mapToLong(s -> s.bytes()).sum();
    if (bytes > MOVED_BYTES_MAX) {
      return;
    }
    Files.createDirectories(disk);
    try (var files = Files.newDirectoryStream(memory)) {
      for (var file : files) {
        var target = disk.resolve(file.getFileName());
        if (Programs.output(List.of("mv", "--", file.toString(), target.toString())).isEmpty()) {
          Files.deleteIfExists(target); // a partial copy
          return;
        }
      }
    }
  }
}
