package dev.muster.master.report;

import dev.muster.master.jmx.JobSnapshot;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Recovery;
import java.util.Map;
import java.util.stream.Stream;

/**
 * What operators read of a job: its newest progress, and what that does not hold, taken from its
 * events. One thread.
 */
public final class JobFigures {
  private final JobSpec job;
  private final Incidents incidents;
  private final Pace pace = new Pace();
  private long generation;
  private long step = -1;
  private long progressed; // when the step or the group was another one for the last time

  /** Creates the figures of a job that has reported nothing yet. */
  public JobFigures(JobSpec job) {
    this.job = job;
    this.incidents = new Incidents(job.restartLimit());
  }

  /** In their order. */
  public void event(Event event) {
    incidents.event(event);
  }

  /** How it stands now. */
  public JobSnapshot progress(Progress progress) {
    pace.progress(progress);
    if (progress.step() != step || progress.generation() != generation) {
      step = progress.step();
      generation = progress.generation();
      progressed = progress.updatedEpochMillis();
    }
    var workers =
        Stream.concat(progress.ranks().stream(), progress.spareWorkers().stream())
            .map(this::worker)
            .toList();
    return new JobSnapshot(
        job.name(),
        progress,
        job.minWorkers(),
        pace.quantile(0.5),
        pace.quantile(0.99),
        incidents.losses(),
        incidents.restartsRemaining(),
        incidents.lastFailure(),
        incidents.lastRecovery(),
        incidents.checkpointStep(),
        incidents.checkpointEpochMillis(),
        incidents.slowRank(),
        workers,
        Map.of());
  }

  /** Null before the first. */
  public Recovery lastRecovery() {
    return incidents.lastRecovery();
  }

  /** When its step or its group was another one for the last time. */
  public long progressedEpochMillis() {
    return progressed;
  }

  /** Members make progress together; a spare has nothing to make it with. */
  private JobSnapshot.WorkerSnapshot worker(Progress.Rank rank) {
    var id = WorkerId.parse(rank.worker());
    boolean member = rank.rank() >= 0;
    return new JobSnapshot.WorkerSnapshot(
        rank.node(),
        id.number(),
        rank.pid(),
        rank.rank(),
        member ? "MEMBER" : "SPARE",
        rank.step(),
        member ? progressed : 0);
  }
}
