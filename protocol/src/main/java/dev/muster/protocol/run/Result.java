package dev.muster.protocol.run;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * How a run ended, {@code result.json}; written once.
 *
 * @param exitCode of {@code ./muster run}
 * @param reason one sentence
 * @param steps committed
 * @param generations groups formed
 * @param finalLoss held-out loss of the trainer's evaluation, NaN if there is none
 * @param parametersDigest hex digest of the final parameters, empty when unknown
 * @param report lines of the trainer
 * @param samples null for plain commands
 * @param firstCause null after success
 * @param recoveries in order
 * @param checkpointStep of the newest checkpoint on storage; 0: there is none
 * @param drains the nodes that left on notice, in order
 * @param anomalies the first and the newest silent failures, in order
 * @param anomalyCounts the number of all silent failures by kind
 * @param inDoubt the reasons why the trained state may be wrong; empty if there is none
 * @param overhead Muster's own cost; null if no rank has reported any
 * @param standing by the run's record, from which {@code recoveries} come too
 */
public record Result(
    RunState state,
    int exitCode,
    String reason,
    long steps,
    long generations,
    double finalLoss,
    String parametersDigest,
    List<String> report,
    Samples samples,
    FirstCause firstCause,
    List<Recovery> recoveries,
    long checkpointStep,
    List<Drained> drains,
    List<Anomaly> anomalies,
    Map<String, Long> anomalyCounts,
    List<String> inDoubt,
    Overhead overhead,
    Standing standing) {

  public Result {
    reason = reason == null ? "" : reason;
    parametersDigest = parametersDigest == null ? "" : parametersDigest;
    report = report == null ? List.of() : List.copyOf(report);
    recoveries = recoveries == null ? List.of() : List.copyOf(recoveries);
    drains = drains == null ? List.of() : List.copyOf(drains);
    anomalies = anomalies == null ? List.of() : List.copyOf(anomalies);
    anomalyCounts =
        anomalyCounts == null
            ? Map.of()
            : Collections.unmodifiableMap(new TreeMap<>(anomalyCounts));
    inDoubt = inDoubt == null ? List.of() : List.copyOf(inDoubt);
    if (standing == null && state != null) {
      standing = Standing.unrecorded(state, steps, Double.NaN, recoveries.size());
    }
  }

  /** Returns this result with what the files and the record of the run add. */
  public Result with(long allSteps, Samples counted, List<Recovery> all, Standing byRecord) {
    return new Result(
        state,
        exitCode,
        reason,
        allSteps,
        generations,
        finalLoss,
        parametersDigest,
        report,
        counted,
        firstCause,
        all,
        checkpointStep,
        drains,
        anomalies,
        anomalyCounts,
        inDoubt,
        overhead,
        byRecord);
  }

  /** Returns what a reason says about these doubts; empty if there are none. */
  public static String doubtRemark(List<String> doubts) {
    if (doubts.isEmpty()) {
      return "";
    }
    var more = doubts.size() == 1 ? "" : " (and %d more)".formatted(doubts.size() - 1);
    return "; the result is in doubt: " + doubts.getFirst() + more;
  }

  /**
   * A node that left on notice.
   *
   * @param step the newest committed one when it left
   */
  public record Drained(String node, String reason, long step) {}

  /**
   * What the loaders delivered in committed steps, joined over all ranks.
   *
   * @param duplicates delivered more than once in an epoch
   * @param missing not delivered though their step is committed
   * @param redoneSteps deliveries of steps that were not committed, not counted as duplicates
   */
  public record Samples(
      long committedSteps,
      long delivered,
      long duplicates,
      long missing,
      boolean exactlyOnce,
      long redoneSteps) {}
}
