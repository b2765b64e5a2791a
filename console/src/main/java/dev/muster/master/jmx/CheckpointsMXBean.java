package dev.muster.master.jmx;

/** {@code dev.muster:type=Checkpoints,job=<name>}. */
@Description("Checkpoints of the job")
public interface CheckpointsMXBean {
  @Description("Step of the latest checkpoint; 0 before the first")
  long getLastStep();

  @Description("Number of steps committed since the latest checkpoint")
  long getStepsBehind();

  @Description("Age of the latest checkpoint, in seconds; NaN before the first")
  double getLastAgeSeconds();

  @Description("Number of checkpoints completed since the master started")
  long getCompletedTotal();

  @Description("Saves a checkpoint now; returns its step, or why it cannot be saved")
  OperationResult take(@Description("Reason, for the log") String reason);
}
