package dev.muster.master.jmx;

import java.util.List;
import java.util.Map;

/** {@code dev.muster:type=Job,job=<name>}. */
@Description("One training job")
public interface JobMXBean {
  @Description("PENDING, FORMING, RUNNING, RECOVERING, DRAINING, SUCCEEDED, FAILED or CANCELLED")
  String getState();

  @Description("One sentence on the state")
  String getStateDetail();

  @Description("Number of the current group; only grows")
  long getGeneration();

  @Description("Members of the current group")
  int getWorldSize();

  @Description("Fewest members that may go on, a number of workers")
  int getMinWorldSize();

  @Description("World size aimed at")
  int getMaxWorldSize();

  @Description("Warm spares ready beside the group")
  int getSpares();

  @Description("Last committed step")
  long getStep();

  @Description("Steps to commit, 0 when only the trainer knows")
  long getTotalSteps();

  @Description("Share of the steps that are committed, 0 to 1; NaN when unknown")
  double getProgressRatio();

  @Description("Time to the last step by the median step, in seconds; NaN when unknown")
  double getEtaSeconds();

  @Description("Last global training loss, NaN when unknown")
  double getLoss();

  @Description("Median duration of recent steps, in seconds")
  double getStepP50Seconds();

  @Description("Duration that 99 of 100 recent steps kept below, in seconds")
  double getStepP99Seconds();

  @Description("Throughput of the whole group, in Unit")
  double getUnitsPerSecond();

  @Description("What the trainer counts, for example tokens")
  String getUnit();

  @Description("Completed recoveries")
  int getRecoveriesTotal();

  @Description("Losses of workers, all causes")
  long getRestartsTotal();

  @Description("The same by cause: exit, hang, node or start")
  Map<String, Long> getRestartsByCause();

  @Description("User errors the budget still tolerates")
  int getRestartsRemaining();

  @Description("What was lost last, and in which step; null before the first")
  JobSnapshot.Failure getLastFailure();

  @Description("From the last failure to the next committed step, in seconds")
  double getLastRecoverySeconds();

  @Description("Phases of the last recovery, null before the first")
  RecoveryRow getLastRecovery();

  @Description(
      "Time of all slots by what it went into, in seconds; a slot is a place for one worker")
  Map<String, Double> getSlotSeconds();

  @Description("Time of all slots, in seconds: the sum of SlotSeconds")
  double getAllocatedSlotSeconds();

  @Description("Newest step on storage, 0 before the first")
  long getLastCheckpointStep();

  @Description("Since that checkpoint was complete, NaN before the first")
  double getLastCheckpointAgeSeconds();

  @Description("What is known of the rank that all others wait for, empty when there is none")
  String getSlowRank();

  @Description("Members of the current group in rank order")
  List<RankRow> getRanks();

  @Description("When these figures were made, in milliseconds since 1970")
  long getUpdatedEpochMillis();

  @Description("Stops the job at a step boundary; the run ends with state CANCELLED")
  OperationResult stop(
      @Description("The job's name, to confirm") String confirm,
      @Description("The generation you look at; another one refuses") long expectedGeneration);

  @Description("Brings a checkpoint to storage now; answers with its step, or why there is none")
  OperationResult checkpointNow();

  @Description("What a worker printed on its host, a piece of it; empty: no more yet")
  byte[] readOutput(
      @Description("NODE/NUMBER") String worker,
      @Description("Of standard error instead of standard output") boolean errors,
      @Description("First byte") long from);

  /** Phases in seconds, NaN when unknown. */
  record RecoveryRow(
      long generation,
      String cause,
      String kind,
      double detectSeconds,
      double decideSeconds,
      double revokeSeconds,
      double regroupSeconds,
      double stateSeconds,
      double firstStepSeconds,
      double totalSeconds,
      long stepsRedone) {}

  /**
   * @param lagSteps behind the furthest rank, -1 when unknown
   */
  record RankRow(int rank, String worker, String node, long pid, long step, long lagSteps) {}
}
