package dev.muster.state.storage;

import dev.muster.state.storage.CheckpointStorage.Stored;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A checkpoint that was set aside: no run resumes from it, and retention does not see it. Only its
 * manifest was renamed, to {@code manifest.set-aside.SERIES.json}, because an object store cannot
 * move shards without copying them. No later checkpoint of the step touches the shards of that
 * series.
 *
 * @param series the part that the names of its shards share, such as {@code g3}
 * @param modifiedMs when it was set aside, since 1970
 * @param sizeBytes of all its files
 */
public record SetAside(long step, String series, long modifiedMs, long sizeBytes, Mark mark) {
  /** Returns the set-aside checkpoints among the files of a step. */
  public static List<SetAside> among(long step, List<Stored> files) {
    return files.stream()
        .flatMap(file ->
            StorageNames.setAsideOf(file.file()).stream()
                .map(series ->
                    new SetAside(
                        step,
                        series,
                        file.modifiedMs(),
                        sizeOf(series, files),
                        markOf(series, files))))
        .toList();
  }

  private static Mark markOf(String series, List<Stored> files) {
    return Mark.among(files.stream().map(Stored::file).filter(file -> isOf(series, file)));
  }

  private static long sizeOf(String series, List<Stored> files) {
    return files.stream()
        .filter(file -> isOf(series, file.file()))
        .mapToLong(Stored::sizeBytes)
        .sum();
  }

  static boolean isOf(String series, String file) {
    return StorageNames.seriesOf(file).equals(Optional.of(series));
  }

  /** Returns which of a step's files belong to a checkpoint that was set aside. */
  static Predicate<String> holds(List<Stored> files) {
    var held =
        files.stream()
            .flatMap(file -> StorageNames.setAsideOf(file.file()).stream())
            .collect(Collectors.toSet());
    return file ->
        !held.isEmpty() && StorageNames.seriesOf(file).filter(held::contains).isPresent();
  }

  /** Returns the name of a new shard. A run that starts over uses its generations again. */
  static String freeShardFile(int rank, long generation, List<Stored> files) {
    var usual = CheckpointStorage.shardFile(rank, generation);
    return IntStream.iterate(1, number -> number + 1)
        .mapToObj(number -> StorageNames.numbered(usual, number))
        .filter(holds(files).negate())
        .findFirst()
        .orElseThrow();
  }
}
