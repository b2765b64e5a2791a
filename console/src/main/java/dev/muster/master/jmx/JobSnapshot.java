package dev.muster.master.jmx;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Recovery;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * State of a job as published to {@code type=Job} and, per worker, to {@code type=Worker}.
 *
 * @param job its name
 * @param progress what {@code progress.json} holds
 * @param stepP50Seconds median duration of recent steps, NaN when unknown
 * @param stepP99Seconds likewise the 99th percentile
 * @param restartsByCause losses of workers so far by cause, for example {@code user}, {@code
 *     infrastructure}, {@code hang}
 * @param restartsRemaining user errors the budget still tolerates
 * @param lastFailure null before the first
 * @param lastRecovery null before the first
 * @param checkpointStep of the newest one on storage, 0 before the first
 * @param checkpointEpochMillis when it was complete, 0 before the first
 * @param slowRank what is known of the rank that all others wait for, empty: none
 * @param workers every live worker process, spares included
 * @param slotSeconds time of all slots by what it went into
 */
public record JobSnapshot(
    String job,
    Progress progress,
    int minWorkers,
    double stepP50Seconds,
    double stepP99Seconds,
    Map<String, Long> restartsByCause,
    int restartsRemaining,
    Failure lastFailure,
    Recovery lastRecovery,
    long checkpointStep,
    long checkpointEpochMillis,
    String slowRank,
    List<WorkerSnapshot> workers,
    Map<String, Double> slotSeconds) {
  public JobSnapshot {
    restartsByCause = Collections.unmodifiableMap(new TreeMap<>(restartsByCause));
    workers = List.copyOf(workers);
    slotSeconds = Collections.unmodifiableMap(new TreeMap<>(slotSeconds));
  }

  /**
   * A failure that was observed.
   *
   * @param rank -1 for a worker outside the group
   * @param step last one it applied
   */
  public record Failure(
      String cause,
      String node,
      String worker,
      int rank,
      long step,
      long epochMillis,
      String text) {}

  /**
   * One worker process.
   *
   * @param rank -1 for a spare
   * @param state of its life, for example STARTING, READY, MEMBER
   * @param progressEpochMillis its last sign of progress, 0 when unknown
   */
  public record WorkerSnapshot(
      String node,
      int number,
      long pid,
      int rank,
      String state,
      long step,
      long progressEpochMillis) {}
}
