package dev.muster.master.jmx;

/** {@link CheckpointsMXBean} over the newest snapshot. */
final class PublishedCheckpoints implements CheckpointsMXBean {
  private final PublishedJob job;
  private final EventRing events;
  private final JobOperations operations;

  PublishedCheckpoints(PublishedJob job, EventRing events, JobOperations operations) {
    this.job = job;
    this.events = events;
    this.operations = operations;
  }

  @Override
  public long getLastStep() {
    return job.getLastCheckpointStep();
  }

  @Override
  public long getStepsBehind() {
    return Math.max(0, job.getStep() - job.getLastCheckpointStep());
  }

  @Override
  public double getLastAgeSeconds() {
    return job.getLastCheckpointAgeSeconds();
  }

  @Override
  public long getCompletedTotal() {
    return events.count("checkpoint.committed");
  }

  @Override
  public OperationResult take(String reason) {
    return operations.checkpoint(job.newest(), reason);
  }
}
