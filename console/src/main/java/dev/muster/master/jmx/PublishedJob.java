package dev.muster.master.jmx;

import dev.muster.master.jmx.JobMXBean.RankRow;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Outlook;
import dev.muster.protocol.run.Overhead;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Standing;
import dev.muster.protocol.run.Utilization;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** {@link JobMXBean} over the newest snapshot. */
final class PublishedJob implements JobMXBean {
  private final JobOperations operations;
  private volatile JobSnapshot snapshot;

  PublishedJob(JobSnapshot snapshot, JobOperations operations) {
    this.snapshot = snapshot;
    this.operations = operations;
  }

  void publish(JobSnapshot newer) {
    snapshot = newer;
  }

  JobSnapshot newest() {
    return snapshot;
  }

  @Override
  public String getState() {
    return progress().state().name();
  }

  @Override
  public String getStateDetail() {
    return progress().detail();
  }

  @Override
  public Standing getStanding() {
    return progress().standing();
  }

  @Override
  public Outlook getOutlook() {
    return progress().outlook();
  }

  @Override
  public long getGeneration() {
    return progress().generation();
  }

  @Override
  public int getWorldSize() {
    return progress().workers();
  }

  @Override
  public int getMinWorldSize() {
    return snapshot.minWorkers();
  }

  @Override
  public int getMaxWorldSize() {
    return progress().workersWanted();
  }

  @Override
  public int getSpares() {
    return progress().spares();
  }

  @Override
  public long getStep() {
    return getStanding().step();
  }

  @Override
  public long getTotalSteps() {
    return progress().steps();
  }

  @Override
  public double getProgressRatio() {
    var progress = progress();
    return progress.steps() > 0 ? (double) getStep() / progress.steps() : Double.NaN;
  }

  @Override
  public double getEtaSeconds() {
    return getStanding().remainingSeconds();
  }

  @Override
  public double getLoss() {
    return getStanding().loss();
  }

  @Override
  public double getStepP50Seconds() {
    return snapshot.stepP50Seconds();
  }

  @Override
  public double getStepP99Seconds() {
    return snapshot.stepP99Seconds();
  }

  @Override
  public double getUnitsPerSecond() {
    return progress().unitsPerSecond();
  }

  @Override
  public String getUnit() {
    return progress().unit();
  }

  @Override
  public int getRecoveriesTotal() {
    return progress().recoveries();
  }

  @Override
  public long getRestartsTotal() {
    return snapshot.restartsByCause().values().stream().mapToLong(Long::longValue).sum();
  }

  @Override
  public Map<String, Long> getRestartsByCause() {
    return snapshot.restartsByCause();
  }

  @Override
  public int getRestartsRemaining() {
    return snapshot.restartsRemaining();
  }

  @Override
  public JobSnapshot.Failure getLastFailure() {
    return snapshot.lastFailure();
  }

  @Override
  public double getLastRecoverySeconds() {
    var last = snapshot.lastRecovery();
    return last == null ? Double.NaN : last.totalMs() / 1e3;
  }

  @Override
  public RecoveryRow getLastRecovery() {
    var last = snapshot.lastRecovery();
    return last == null ? null : row(last);
  }

  @Override
  public Map<String, Double> getSlotSeconds() {
    return snapshot.slotSeconds();
  }

  @Override
  public double getAllocatedSlotSeconds() {
    return snapshot.slotSeconds().values().stream().mapToDouble(seconds -> seconds).sum();
  }

  @Override
  public long getLastCheckpointStep() {
    return snapshot.checkpointStep();
  }

  @Override
  public double getLastCheckpointAgeSeconds() {
    long saved = snapshot.checkpointEpochMillis();
    return saved == 0 ? Double.NaN : (System.currentTimeMillis() - saved) / 1e3;
  }

  @Override
  public String getSlowRank() {
    return snapshot.slowRank();
  }

  @Override
  public Utilization getUtilization() {
    return progress().utilization();
  }

  @Override
  public Overhead getOverhead() {
    return snapshot.progress().overhead();
  }

  @Override
  public List<Anomaly> getAnomalies() {
    return progress().anomalies();
  }

  @Override
  public Map<String, Long> getAnomaliesByKind() {
    return progress().anomalyCounts();
  }

  @Override
  public boolean isInDoubt() {
    return !progress().inDoubt().isEmpty();
  }

  @Override
  public List<String> getInDoubtReasons() {
    return progress().inDoubt();
  }

  @Override
  public List<RankRow> getRanks() {
    var ranks = progress().ranks();
    long furthest = ranks.stream().mapToLong(Progress.Rank::step).max().orElse(0);
    return ranks.stream().map(rank -> row(rank, furthest)).toList();
  }

  @Override
  public long getUpdatedEpochMillis() {
    return progress().updatedEpochMillis();
  }

  @Override
  public OperationResult stop(String confirm, long expectedGeneration) {
    return operations.stop(snapshot, confirm, expectedGeneration);
  }

  @Override
  public OperationResult checkpointNow() {
    return operations.checkpoint(snapshot);
  }

  @Override
  public byte[] readOutput(String worker, boolean errors, long from) {
    return operations.output(worker, errors, from);
  }

  private Progress progress() {
    return snapshot.progress().seenAt(System.currentTimeMillis());
  }

  private static RankRow row(Progress.Rank rank, long furthest) {
    long lag = rank.step() < 0 ? -1 : furthest - rank.step();
    return new RankRow(rank.rank(), rank.worker(), rank.node(), rank.pid(), rank.step(), lag);
  }

  private static RecoveryRow row(Recovery r) {
    return new RecoveryRow(
        r.generation(),
        r.cause(),
        r.kind() == null ? "" : r.kind().name().toLowerCase(Locale.ROOT),
        r.detectMs() / 1e3,
        r.decideMs() / 1e3,
        r.revokeMs() / 1e3,
        r.regroupMs() / 1e3,
        r.stateMs() / 1e3,
        r.firstStepMs() / 1e3,
        r.totalMs() / 1e3,
        r.stepsRedone());
  }
}
