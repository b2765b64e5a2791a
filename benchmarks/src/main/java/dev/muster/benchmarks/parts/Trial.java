package dev.muster.benchmarks.parts;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.harness.Proc;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.UserError;
import dev.muster.cli.process.BenchRun;
import dev.muster.cli.process.LiveWorkers;
import dev.muster.protocol.Median;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * What a run took. Ranks are weighed in the first half of its steps, which takes time, and steps
 * are timed in the second.
 *
 * @param stepMs median step time; NaN if no step was timed
 * @param workedMs processor time of a step, of the busiest thread of any rank; much less: other
 *     programs had its core, or it waited
 * @param rankBytes most that a rank had in memory, without files that it maps
 */
public record Trial(double stepMs, double workedMs, long rankBytes) {
  /** Each look takes a tenth of a millisecond from the cores that train. */
  private static final long LOOK_NS = TimeUnit.MILLISECONDS.toNanos(10);

  private static final long WEIGH_NS = TimeUnit.MILLISECONDS.toNanos(50);
  private static final long TIMEOUT_NS = TimeUnit.MINUTES.toNanos(10);

  /**
   * Plays one run.
   *
   * @param folder a new folder for the run
   * @param more additional flags for {@code muster run}
   */
  public static Trial of(Technique technique, int steps, Path folder, List<String> more)
      throws IOException, InterruptedException {
    var flags = new ArrayList<>(List.of("--workers", "" + technique.workers(), "--spares", "0"));
    flags.addAll(List.of("--steps", "" + steps));
    flags.add("-Dmuster.checkpoint.memory-every=0"); // snapshots are memory, too
    flags.addAll(more);
    flags.addAll(technique.flags());
    var run = BenchRun.start(folder, flags);
    try (var workers = new LiveWorkers(run.folder())) {
      var trial = watched(run, workers, steps);
      int code = run.await(TIMEOUT_NS).map(result -> result.exitCode()).orElse(-1);
      if (code != ExitCodes.SUCCESS) {
        throw UserError.failed("a run was disturbed: exitCode=" + code + " log=" + run.log());
      }
      return trial;
    } finally {
      run.kill();
    }
  }

  private static Trial watched(BenchRun run, LiveWorkers workers, int steps) throws IOException {
    var times = new ArrayList<Long>();
    Map<Long, Long> most = new HashMap<>();
    var work = new Work();
    long weighed = 0;
    long step = 0;
    while (run.alive() && step < steps) {
      long now = System.nanoTime();
      for (var worker : workers.look()) {
        if (worker.appliedStep() > step) {
          step = worker.appliedStep();
          if (timed(step, steps)) {
            times.add(worker.stepNs());
            work.look(workers, step);
          }
        }
      }
      if (!timed(step, steps) && now - weighed > WEIGH_NS) {
        weighed = now;
        workers
            .members()
            .forEach(worker -> most.merge(worker.pid(), bytes(worker.pid()), Math::max));
      }
      LockSupport.parkNanos(LOOK_NS);
    }
    return new Trial(
        times.isEmpty() ? Double.NaN : Median.upper(times) / 1e6,
        work.stepMs(),
        most.values().stream().mapToLong(Long::longValue).max().orElse(0));
  }

  private static boolean timed(long step, int steps) {
    return step > steps / 2;
  }

  /** Its own memory, and its share of what it has with others. */
  private static long bytes(long pid) {
    return Proc.bytes(pid + "/smaps_rollup", "Pss_Anon", "Pss_Shmem");
  }

  /** A line of a table. */
  public String row(String name) {
    var step = Double.isNaN(stepMs) ? "-" : format("%.0f ms", stepMs);
    return format("%-22s %10s %8d MiB", name, step, rankBytes >> 20);
  }
}
