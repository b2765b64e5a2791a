package dev.muster.benchmarks.parts;

import dev.muster.cli.process.LiveWorkers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/** Processor time of ranks, from the first look at them to the last. */
final class Work {
  private static final double TICK_MS = 10; // of /proc, on all machines that we know
  private static final int EVERY = 10; // steps: to look takes time from those who train
  private static final int USER = 11; // place among the fields after the name
  private static final int KERNEL = 12;

  private final Map<Path, Long> first = new HashMap<>(); // ticks by thread
  private final Map<Path, Long> last = new HashMap<>();
  private long firstStep = -1;
  private long lastStep;

  void look(LiveWorkers workers, long step) {
    if (firstStep >= 0 && step % EVERY != 0) {
      return;
    }
    firstStep = firstStep < 0 ? step : firstStep;
    lastStep = step;
    workers.members().forEach(worker -> threads(Path.of("/proc", "" + worker.pid(), "task")));
  }

  private void threads(Path tasks) {
    try (var threads = Files.newDirectoryStream(tasks)) {
      for (var thread : threads) {
        var text = Files.readString(thread.resolve("stat"));
        var fields = text.substring(text.lastIndexOf(')') + 2).split(" ");
        long ticks = Long.parseLong(fields[USER]) + Long.parseLong(fields[KERNEL]);
        first.putIfAbsent(thread, ticks);
        last.put(thread, ticks);
      }
    } catch (IOException gone) {
      // it has ended; what was seen counts
    }
  }

  /** Returns the busiest thread's processor time per step; NaN if there were no steps. */
  double stepMs() {
    long most =
        last.entrySet().stream()
            .mapToLong(e -> e.getValue() - first.get(e.getKey()))
            .max()
            .orElse(0);
    return lastStep > firstStep ? most * TICK_MS / (lastStep - firstStep) : Double.NaN;
  }
}
