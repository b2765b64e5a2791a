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
 * What the memory of this machine still holds of a run whose agents are gone: they take their
 * snapshots along unless storage lacks what is in them, or they were killed. It goes to the run's
 * folder, where a resumed run finds it, and memory is free again; what is too large for that, or
 * finds no room, stays where it is.
 */
public final class LeftoverSnapshots {
  /** The most that is moved: it takes a second or two, and a user who kills a run is waiting. */
  private static final long SOON_BYTES = 2L << 30;

  private LeftoverSnapshots() {}

  /** The newest step that is whole; empty: nothing is left. */
  static OptionalLong keep(RunFolder folder) throws IOException {
    Map<List<Long>, Set<Integer>> found =
        new HashMap<>(); // shards by step, generation, their number
    for (var shared : folder.sharedOfAllHosts()) {
      for (var memory : ofNodes(shared)) {
        var node = memory.getFileName().toString().substring(SnapshotPlaces.NODE_PREFIX.length());
        var disk = folder.root().resolve("snapshots").resolve(node);
        for (var each : census(memory, disk).complete()) {
          var point = each.point();
          var key = List.of(point.step(), point.generation(), (long) point.worldSize());
          found.computeIfAbsent(key, k -> new HashSet<>()).add(point.rank());
        }
        move(memory, disk);
      }
    }
    return found.entrySet().stream()
        .filter(state -> state.getValue().size() == state.getKey().getLast())
        .mapToLong(state -> state.getKey().getFirst())
        .max();
  }

  /** Returns a summary with what the agents have saved or kept after the result was written. */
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
    var marked = path.getParent().toFile().list((_, name) -> name.endsWith(SnapshotPlaces.SUFFIX));
    return marked != null && marked.length > 0;
  }

  /** Deletes what the predicate chooses of a folder's tree, which need not exist. */
  public static void delete(Path folder, Predicate<Path> goes) throws IOException {
    if (!Files.isDirectory(folder)) {
      return;
    }
    try (var paths = Files.walk(folder)) {
      for (var path : paths.filter(goes).sorted(Comparator.reverseOrder()).toList()) {
        try {
          Files.deleteIfExists(path);
        } catch (DirectoryNotEmptyException kept) {
          // of what stays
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

  /** By the program that leaves holes out: most of such a file is not there. */
  private static void move(Path memory, Path disk) throws IOException {
    long bytes = census(memory, disk).complete().stream().mapToLong(s -> s.bytes()).sum();
    if (bytes > SOON_BYTES) {
      return;
    }
    Files.createDirectories(disk);
    try (var files = Files.newDirectoryStream(memory)) {
      for (var file : files) {
        var target = disk.resolve(file.getFileName());
        if (Programs.output(List.of("mv", "--", file.toString(), target.toString())).isEmpty()) {
          Files.deleteIfExists(target); // half of it
          return;
        }
      }
    }
  }
}
