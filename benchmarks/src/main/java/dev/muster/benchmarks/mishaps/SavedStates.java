package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.mishaps.Fact.Place;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Reads from the files alone which states of a run are complete, while the run writes them. */
final class SavedStates {
  private static final Pattern STEP = Pattern.compile("(?:step|checkpoint)-(\\d+).*");

  /** The second wording is that of earlier releases, which the campaign can also test. */
  private static final Pattern DELETION =
      Pattern.compile(
          "(?:retention deletes a checkpoint: step=|checkpoints removed: steps=\\[)"
              + "(\\d+(?:, \\d+)*)");

  private SavedStates() {}

  /** Lists Muster's checkpoints. The manifest of each is written last. */
  static Fact.Listed checkpoints(Path location) {
    var listed = listOnce(location);
    var again = listOnce(location);
    // One pass can miss a manifest that is being renamed, or the successor of a deleted one.
    return listed.equals(again) ? listed : checkpoints(location);
  }

  private static Fact.Listed listOnce(Path location) {
    var steps = new TreeSet<Long>();
    var aside = new TreeSet<Long>();
    for (var folder : entries(location.toFile()).toList()) {
      for (var name : entries(folder).map(File::getName).toList()) {
        if (name.equals("manifest.json")) {
          step(folder).forEach(steps::add);
        } else if (name.startsWith("manifest.set-aside.")) {
          step(folder).forEach(aside::add);
        }
      }
    }
    return new Fact.Listed(Place.STORAGE, steps, aside);
  }

  /** Lists the script's checkpoints: a file that is renamed into place, or a folder of Trainer. */
  static Fact.Listed own(Path out) {
    var steps = new TreeSet<Long>();
    entries(out.toFile())
        .filter(entry -> entry.isFile() || isWholeTrainerCheckpoint(entry))
        .flatMap(SavedStates::step)
        .forEach(steps::add);
    return new Fact.Listed(Place.SCRIPT, steps, Set.of());
  }

  private static boolean isWholeTrainerCheckpoint(File folder) {
    var ofRanks = IntStream.range(0, Plan.RANKS).mapToObj(rank -> "rng_state_" + rank + ".pth");
    return Stream.concat(Stream.of("trainer_state.json"), ofRanks)
        .allMatch(name -> new File(folder, name).length() > 0);
  }

  /** Returns the finished snapshots of single ranks below these folders. */
  static Set<SnapshotPoint> snapshots(Path... roots) {
    var points = new HashSet<SnapshotPoint>();
    Stream.of(roots)
        .flatMap(root -> below(root.toFile()))
        .filter(file -> file.getName().endsWith(SnapshotPlaces.SUFFIX))
        .map(file -> file.toPath().getParent())
        .distinct()
        .map(folder -> SnapshotCensus.of(new SnapshotPlaces(folder, folder, _ -> {})))
        .forEach(census -> census.complete().forEach(found -> points.add(found.point())));
    return points;
  }

  /** Returns the newest step for which enough ranks of one generation have a snapshot, or 0. */
  static long newestWhole(Set<SnapshotPoint> points, int ranksNeeded) {
    return points.stream()
        .collect(Collectors.groupingBy(point -> List.of(point.generation(), point.step())))
        .values()
        .stream()
        .filter(ranks -> ranks.size() >= ranksNeeded)
        .mapToLong(ranks -> ranks.getFirst().step())
        .max()
        .orElse(0);
  }

  /** Returns the steps whose deletion the launcher's output or a log of the run folder mentions. */
  static Set<Long> loggedDeletions(Path output, Path runs) throws IOException {
    var steps = new TreeSet<Long>();
    var logs =
        below(runs.toFile()).map(File::toPath).filter(file -> file.toString().endsWith(".log"));
    for (var log : Stream.concat(Stream.of(output), logs).toList()) {
      DELETION
          .matcher(Logs.text(log))
          .results()
          .flatMap(found -> Stream.of(found.group(1).split(", ")))
          .forEach(step -> steps.add(Long.valueOf(step)));
    }
    return steps;
  }

  private static Stream<Long> step(File entry) {
    return STEP.matcher(entry.getName()).results().map(found -> Long.valueOf(found.group(1)));
  }

  /** Unlike {@link Files#walk}, this tolerates entries that vanish meanwhile. */
  private static Stream<File> below(File folder) {
    return entries(folder)
        .filter(entry -> !Files.isSymbolicLink(entry.toPath()))
        .flatMap(entry -> entry.isDirectory() ? below(entry) : Stream.of(entry));
  }

  private static Stream<File> entries(File folder) {
    return Stream.ofNullable(folder.listFiles()).flatMap(Stream::of);
  }
}
