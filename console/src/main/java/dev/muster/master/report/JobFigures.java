package dev.muster.master.report;

import dev.muster.master.jmx.JobSnapshot;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Sample;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The figures that operators read of a job: its newest progress report, completed from its events.
 * Not thread-safe.
 */
public final class JobFigures {
  private final JobSpec job;
  private final Incidents incidents;
  private final RecoveryLog recoveries = new RecoveryLog();
  private final RedoneSteps redone = new RedoneSteps();
  private final Presence presence = new Presence();

  /** Creates the figures of a job that has reported nothing yet. */
  public JobFigures(JobSpec job) {
    this.job = job;
    this.incidents = new Incidents(job.restartLimit());
  }

  /** Takes the next event. */
  public void event(Event event) {
    incidents.event(event);
    recoveries.event(event);
    redone.event(event);
    presence.event(event);
  }

  /** Takes a sample, which tells a later master how far the run had come. */
  public void sample(Sample sample) {
    presence.reported(sample.step(), sample.loss(), sample.steppedEpochMillis());
    redone.reached(presence.step());
  }

  /** Returns the newest report of the master with the figures of the run's whole life. */
  public Progress recorded(Progress report, long nowEpochMillis, double goodput) {
    var standing = presence.standing(report, nowEpochMillis, redone, goodput);
    redone.reached(standing.step());
    return report.recorded(nowEpochMillis, recoveries.count(), standing);
  }

  /** Returns the beans' view of a report that {@link #recorded} has returned. */
  public JobSnapshot snapshot(Progress progress, Map<String, Double> slotSeconds) {
    var workers =
        Stream.concat(progress.ranks().stream(), progress.spareWorkers().stream())
            .map(this::worker)
            .toList();
    return new JobSnapshot(
        job.name(),
        progress,
        job.minWorkers(),
        presence.pace().quantile(0.5),
        presence.pace().quantile(0.99),
        incidents.losses(),
        incidents.restartsRemaining(),
        incidents.lastFailure(),
        recoveries.last(),
        incidents.checkpointStep(),
        incidents.checkpointEpochMillis(),
        incidents.slowRank(),
        workers,
        slotSeconds);
  }

  /** Returns the recoveries of the run's whole life. */
  public RecoveryLog recoveries() {
    return recoveries;
  }

  /** Returns when the newest step was reported; 0 before the first step. */
  public long steppedEpochMillis() {
    return presence.steppedEpochMillis();
  }

  /** Members make progress together; a spare makes none. */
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
        member ? steppedEpochMillis() : 0);
  }
}
