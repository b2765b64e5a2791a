package dev.muster.master.jmx;

/** {@code dev.muster:type=Checkpoints,job=<name>}. */
@Description("What of the training is on storage")
public interface CheckpointsMXBean {
  @Description("Newest step on storage, 0 before the first")
  long getLastStep();

  @Description("Steps that were committed since, a number")
  long getStepsBehind();

  @Description("Since that checkpoint was complete, in seconds; NaN before the first")
  double getLastAgeSeconds();

  @Description("Checkpoints that were completed since the master began to count, a number")
  long getCompletedTotal();

  @Description("Brings a checkpoint to storage now; answers with its step, or why there is none")
  OperationResult take(@Description("Why, for the log") String reason);
}
