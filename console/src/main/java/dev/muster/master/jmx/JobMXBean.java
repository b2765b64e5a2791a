package dev.muster.master.jmx;

import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Outlook;
import dev.muster.protocol.run.Overhead;
import dev.muster.protocol.run.Standing;
import dev.muster.protocol.run.Utilization;
import java.util.List;
import java.util.Map;

/** {@code dev.muster:type=Job,job=<name>}. */
@Description("One training job")
public interface JobMXBean {
  @Description("PENDING, FORMING, RUNNING, RECOVERING, DRAINING, SUCCEEDED, FAILED or CANCELLED")
  String getState();

  @Description("One sentence on the state")
  String getStateDetail();

  @Description("What the run is doing and since when, its goodput, and its redone steps")
  Standing getStanding();

  @Description("Which actions can work now, and the step to which a failure would go back")
  Outlook getOutlook();

  @Description("Generation of the current group; only increases")
  long getGeneration();

  @Description("Current world size")
  int getWorldSize();

  @Description("Minimum world size")
  int getMinWorldSize();

  @Description("Target world size")
  int getMaxWorldSize();

  @Description("Number of warm spares that are ready")
  int getSpares();

  @Description("Last committed step")
  long getStep();

  @Description("Total steps; 0 if only the trainer knows")
  long getTotalSteps();

  @Description("Share of the steps that are committed, 0 to 1; NaN when unknown")
  double getProgressRatio();

  @Description(
      "Estimated time to the last step, from the median step time, in seconds; NaN"
          + " when unknown")
  double getEtaSeconds();

  @Description("Last global training loss, NaN when unknown")
  double getLoss();

  @Description("Median duration of recent steps, in seconds")
  double getStepP50Seconds();

  @Description("99th percentile of the duration of recent steps, in seconds")
  double getStepP99Seconds();

  @Description("Throughput of the whole group, in Unit; NaN unless it trains")
  double getUnitsPerSecond();

  @Description("What the trainer counts, for example tokens")
  String getUnit();

  @Description("Completed recoveries of the run's whole life")
  int getRecoveriesTotal();

  @Description("Number of worker failures, all causes")
  long getRestartsTotal();

  @Description("Worker failures by cause: exit, hang, node or start")
  Map<String, Long> getRestartsByCause();

  @Description("User errors left in the restart budget")
  int getRestartsRemaining();

  @Description("The last failure and its step; null before the first")
  JobSnapshot.Failure getLastFailure();

  @Description("Time from the last failure to the next committed step, in seconds")
  double getLastRecoverySeconds();

  @Description("Phases of the last recovery, null before the first")
  RecoveryRow getLastRecovery();

  @Description("Time of all slots by class, in seconds; a slot runs one worker")
  Map<String, Double> getSlotSeconds();

  @Description("Time of all slots, in seconds: the sum of SlotSeconds")
  double getAllocatedSlotSeconds();

  @Description("Step of the latest checkpoint; 0 before the first")
  long getLastCheckpointStep();

  @Description("Age of the latest checkpoint, in seconds; NaN before the first")
  double getLastCheckpointAgeSeconds();

  @Description("Description of the straggler rank; empty if there is none")
  String getSlowRank();

  @Description("Muster's own cost and its budget, as fractions of training time; null if unknown")
  Overhead getOverhead();

  @Description("Tokens per second and model FLOPs utilization; null or NaN where unknown")
  default Utilization getUtilization() {
    return null;
  }

  @Description("The first and the newest silent failures, with their evidence and remedy")
  List<Anomaly> getAnomalies();

  @Description("Number of all silent failures by kind")
  Map<String, Long> getAnomaliesByKind();

  @Description("Whether the trained state may be wrong")
  boolean isInDoubt();

  @Description("Why the trained state may be wrong; empty if it is not in doubt")
  List<String> getInDoubtReasons();

  @Description("Members of the current group in rank order")
  List<RankRow> getRanks();

  @Description("When these values were updated, in milliseconds since 1970")
  long getUpdatedEpochMillis();

  @Description("Stops the job at a step boundary; the run ends with state CANCELLED")
  OperationResult stop(
      @Description("The job's name, to confirm") String confirm,
      @Description("The generation you expect; the call is refused if it differs")
          long expectedGeneration);

  @Description("Saves a checkpoint now; returns its step, or why it cannot be saved")
  OperationResult checkpointNow();

  @Description("A chunk of a worker's output, read on its host; empty if there is no more yet")
  byte[] readOutput(
      @Description("NODE/NUMBER") String worker,
      @Description("Read standard error instead of standard output") boolean errors,
      @Description("Offset of the first byte") long from);

  /** Phases in seconds, NaN when unknown; steps are -1 then. */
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
   * A rank of the current group.
   *
   * @param lagSteps behind the furthest rank, -1 when unknown
   */
  record RankRow(int rank, String worker, String node, long pid, long step, long lagSteps) {}
}
