package dev.muster.master.console;

import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Sample;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Chooses the progress reports that are written to {@code history.jsonl}: each that changes more
 * than figures, and otherwise one after a thousandth of the run's age, which is at least a second
 * and at most a minute. Not thread-safe.
 */
final class HistorySampler {
  private static final long MILLIS_MIN = 1000;
  private static final long MILLIS_MAX = 60_000;
  private static final long AGE_PARTS = 1000;

  private final long beganEpochMillis;
  private final Set<String> ready = new HashSet<>();
  private long lastEpochMillis;
  private RunState state;
  private Condition condition;
  private long generation = -1;

  HistorySampler(long beganEpochMillis) {
    this.beganEpochMillis = beganEpochMillis;
  }

  /**
   * Returns the line to write for this report, if any.
   *
   * @param steppedEpochMillis when the master learned of the report's step
   */
  Optional<Sample> progress(Progress now, long steppedEpochMillis) {
    var workers = now.spareWorkers().stream().map(Progress.Rank::worker).toList();
    var fresh = workers.stream().filter(worker -> !ready.contains(worker)).toList();
    ready.retainAll(Set.copyOf(workers));
    ready.addAll(fresh);
    boolean changed =
        !fresh.isEmpty()
            || now.state() != state
            || now.standing().condition() != condition
            || now.generation() != generation;
    if (!changed && now.updatedEpochMillis() - lastEpochMillis < everyMillis(now)) {
      return Optional.empty();
    }
    state = now.state();
    condition = now.standing().condition();
    generation = now.generation();
    lastEpochMillis = now.updatedEpochMillis();
    return Optional.of(sample(now, steppedEpochMillis, fresh));
  }

  private long everyMillis(Progress now) {
    return Math.clamp(
        (now.updatedEpochMillis() - beganEpochMillis) / AGE_PARTS, MILLIS_MIN, MILLIS_MAX);
  }

  private static Sample sample(Progress now, long steppedEpochMillis, List<String> fresh) {
    return new Sample(
        now.updatedEpochMillis(),
        now.state(),
        now.generation(),
        now.step(),
        steppedEpochMillis,
        now.loss(),
        now.unitsPerSecond(),
        fresh,
        now.overhead() == null ? 0 : now.overhead().total(),
        now.overhead() == null ? 0 : now.overhead().trainingSeconds(),
        now.standing().condition() == Condition.WAITING_FOR_STEP);
  }
}
