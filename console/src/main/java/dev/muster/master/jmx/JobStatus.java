package dev.muster.master.jmx;

import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Outlook;
import dev.muster.protocol.run.Overhead;
import dev.muster.protocol.run.Standing;
import dev.muster.protocol.run.Utilization;
import java.util.List;
import java.util.Map;

/**
 * A job as {@code muster status} and {@code muster top}, the page and the metrics show it: the
 * attributes of its bean, read once. The names are those of {@code --json}.
 */
public record JobStatus(
    String state,
    String stateDetail,
    long generation,
    int worldSize,
    int minWorldSize,
    int maxWorldSize,
    int spares,
    long step,
    long totalSteps,
    double etaSeconds,
    double loss,
    double unitsPerSecond,
    String unit,
    int recoveries,
    double lastRecoverySeconds,
    Map<String, Long> restartsByCause,
    int restartsRemaining,
    JobSnapshot.Failure lastFailure,
    long checkpointStep,
    double checkpointAgeSeconds,
    String slowRank,
    List<JobMXBean.RankRow> ranks,
    List<Anomaly> anomalies,
    Map<String, Long> anomalyCounts,
    List<String> inDoubt,
    Overhead overhead,
    Utilization utilization,
    Standing standing,
    Outlook outlook) {

  /** Reads the status from a bean. */
  public static JobStatus of(JobMXBean job) {
    return new JobStatus(
        job.getState(),
        job.getStateDetail(),
        job.getGeneration(),
        job.getWorldSize(),
        job.getMinWorldSize(),
        job.getMaxWorldSize(),
        job.getSpares(),
        job.getStep(),
        job.getTotalSteps(),
        job.getEtaSeconds(),
        job.getLoss(),
        job.getUnitsPerSecond(),
        job.getUnit(),
        job.getRecoveriesTotal(),
        job.getLastRecoverySeconds(),
        job.getRestartsByCause(),
        job.getRestartsRemaining(),
        job.getLastFailure(),
        job.getLastCheckpointStep(),
        job.getLastCheckpointAgeSeconds(),
        job.getSlowRank(),
        job.getRanks(),
        job.getAnomalies(),
        job.getAnomaliesByKind(),
        job.getInDoubtReasons(),
        job.getOverhead(),
        job.getUtilization(),
        job.getStanding(),
        job.getOutlook());
  }

  /** Returns the status of a job's snapshot, without a registered bean. */
  public static JobStatus of(JobSnapshot snapshot) {
    return of(new PublishedJob(snapshot, null));
  }
}
