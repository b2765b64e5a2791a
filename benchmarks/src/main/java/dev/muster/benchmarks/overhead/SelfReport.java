package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.protocol.run.Result;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** The figures that Muster's own files give for a run. */
final class SelfReport {
  private SelfReport() {}

  /**
   * A short run may end before its first snapshot, and then shows neither its time nor its size.
   */
  static String snapshots(Job job) throws IOException {
    var steps = new ArrayList<Long>();
    for (var run : children(job.sharedMemory(), "muster-")) {
      for (var node : children(run, "snapshots-")) {
        SnapshotCensus.of(new SnapshotPlaces(node, node, _ -> {}))
            .complete()
            .forEach(found -> steps.add(found.point().step()));
      }
    }
    return steps.isEmpty()
        ? "no snapshot in /dev/shm by step " + job.step()
        : "newest snapshot: step " + Collections.max(steps);
  }

  /** Returns the intervals between snapshots, which bound the steps that a lost shard costs. */
  static String intervals(Job job) throws IOException {
    var chosen =
        Runs.events(job.runFolder()).stream()
            .filter(event -> event.topic().equals("snapshots.interval"))
            .map(event -> event.text().replaceFirst("\\D+(\\d+).*", "$1"))
            .toList();
    return "steps between snapshots, as chosen in turn: "
        + (chosen.isEmpty() ? "the initial interval" : String.join(", ", chosen));
  }

  /** Muster's own share would count the other job's turns as training, so it is computed again. */
  static String cost(Job job) throws IOException {
    return Runs.result(job.runFolder())
        .map(Result::overhead)
        .map(overhead -> {
          double percent = 100 * overhead.trainingSeconds() / job.trainedSeconds();
          return format(
              "self-reported, with the warm-up: %.2f %% of its turns (bookkeeping %.2f,"
                  + " checks %.2f, snapshots %.2f)",
              percent * overhead.total(),
              percent * overhead.bookkeeping(),
              percent * overhead.checks(),
              percent * overhead.snapshots());
        })
        .orElse("self-reported: no cost in result.json");
  }

  private static List<Path> children(Path folder, String prefix) throws IOException {
    return Logs.in(folder, prefix + "*").stream().filter(Files::isDirectory).toList();
  }
}
