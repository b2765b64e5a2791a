package dev.muster.protocol.run;

import java.util.List;

/**
 * A run's figures at one time: a line of {@code history.jsonl}, written less often the longer the
 * run has lasted.
 *
 * @param step last committed step
 * @param steppedEpochMillis when that step was reported
 * @param loss last global training loss, NaN when unknown
 * @param unitsPerSecond throughput of the whole group, NaN when unknown
 * @param ready workers that have become ready since the last line, {@code node/number}
 * @param overhead the newest {@link Overhead#total}; 0 when unknown
 * @param measuredSeconds the training time in which the overhead was measured; 0 when unknown
 * @param waitsForStep whether the next step is overdue
 */
public record Sample(
    long atEpochMillis,
    RunState state,
    long generation,
    long step,
    long steppedEpochMillis,
    double loss,
    double unitsPerSecond,
    List<String> ready,
    double overhead,
    double measuredSeconds,
    boolean waitsForStep) {

  /** Gives defaults to the fields that an older version has not written. */
  public Sample {
    state = state == null ? RunState.PENDING : state;
    ready = ready == null ? List.of() : List.copyOf(ready);
    overhead = Double.isFinite(overhead) ? overhead : 0;
  }
}
