package dev.muster.protocol.run;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Newest snapshot of a run, {@code progress.json}; replaced atomically a few times a second.
 *
 * @param detail one sentence on the state, may be empty
 * @param step last committed step, 0 before the first
 * @param steps steps to commit; 0: only the trainer knows
 * @param loss last global training loss, NaN when unknown
 * @param unitsPerSecond throughput of the whole group in {@code unit}, NaN when unknown
 * @param unit what the trainer counts, for example {@code tokens}
 * @param workers members of the current group
 * @param spares ready beside the group
 * @param recoveries completed ones
 * @param ranks in rank order
 * @param spareWorkers ready beside the group, with rank -1
 * @param places for workers on all nodes, spares included; 0: unknown
 * @param anomalies the first and the newest silent failures, in order
 * @param anomalyCounts the number of all silent failures by kind
 * @param inDoubt the reasons why the trained state may be wrong; empty if there is none
 * @param overhead Muster's own cost; null if no rank has reported any
 * @param utilization null if the framework counts neither tokens nor FLOPs
 * @param standing by the run's record, from which {@code recoveries} comes too
 */
public record Progress(
    RunState state,
    String detail,
    long generation,
    long step,
    long steps,
    double loss,
    double unitsPerSecond,
    String unit,
    int workers,
    int workersWanted,
    int spares,
    int recoveries,
    long updatedEpochMillis,
    List<Rank> ranks,
    List<Rank> spareWorkers,
    int places,
    List<Anomaly> anomalies,
    Map<String, Long> anomalyCounts,
    List<String> inDoubt,
    Overhead overhead,
    Utilization utilization,
    Outlook outlook,
    Standing standing) {
  /** A master reports at least every four seconds. */
  private static final double SILENT_SECONDS = 10;

  public static final Progress NONE =
      new Progress(
          RunState.PENDING,
          "",
          0,
          0,
          0,
          Double.NaN,
          Double.NaN,
          "units",
          0,
          0,
          0,
          0,
          0,
          List.of(),
          List.of(),
          0,
          List.of(),
          Map.of(),
          List.of(),
          null,
          null,
          null,
          null);

  public Progress {
    state = state == null ? RunState.PENDING : state;
    detail = detail == null ? "" : detail;
    unit = unit == null ? "units" : unit;
    ranks = ranks == null ? List.of() : List.copyOf(ranks);
    spareWorkers = spareWorkers == null ? List.of() : List.copyOf(spareWorkers);
    anomalies = anomalies == null ? List.of() : List.copyOf(anomalies);
    anomalyCounts =
        anomalyCounts == null
            ? Map.of()
            : Collections.unmodifiableMap(new TreeMap<>(anomalyCounts));
    inDoubt = inDoubt == null ? List.of() : List.copyOf(inDoubt);
    outlook = outlook == null ? Outlook.unknown(state) : outlook;
    standing = standing == null ? Standing.unrecorded(state, step, loss, recoveries) : standing;
  }

  /** Returns this report with what the record knows. Only a run that trains has a speed. */
  public Progress recorded(long atEpochMillis, int allRecoveries, Standing byRecord) {
    boolean trains = byRecord.condition() == Condition.TRAINING;
    return new Progress(
        state,
        detail,
        generation,
        step,
        steps,
        loss,
        trains && unitsPerSecond > 0 ? unitsPerSecond : Double.NaN,
        unit,
        workers,
        workersWanted,
        spares,
        allRecoveries,
        atEpochMillis,
        ranks,
        spareWorkers,
        places,
        anomalies,
        anomalyCounts,
        inDoubt,
        overhead,
        trains ? utilization : null,
        outlook,
        byRecord);
  }

  /** Returns this report as it is to be shown now, by the clock of its master's host. */
  public Progress seenAt(long nowEpochMillis) {
    double silentSeconds = (nowEpochMillis - updatedEpochMillis) / 1e3;
    return state.terminal() || silentSeconds < SILENT_SECONDS
        ? this
        : recorded(updatedEpochMillis, recoveries, standing.after(silentSeconds));
  }

  /**
   * One member of the current group.
   *
   * @param worker {@code node/number}
   * @param step last step it applied, -1 when unknown
   * @param stepMs what each of its last steps went on, by activity; empty: it does not say
   */
  public record Rank(
      int rank, String worker, String node, long pid, long step, Map<String, Double> stepMs) {
    /** What an older version has not written is empty. */
    public Rank {
      stepMs = stepMs == null ? Map.of() : Map.copyOf(stepMs);
    }
  }
}
