package dev.muster.benchmarks.overhead;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** When the ranks of a job ended their steps, by the clock of {@link System#nanoTime}. */
final class StepLog {
  /**
   * What a kill cost.
   *
   * @param seconds until the ranks that go on had ended a step that was new
   * @param redone the finished steps that were computed again
   */
  record Recovery(double seconds, int redone) {}

  private final TreeMap<Integer, Map<Integer, Long>> ends = new TreeMap<>();

  /** A repeated step replaces the earlier one. */
  void add(int rank, int step, long endNs) {
    ends.computeIfAbsent(step, _ -> new HashMap<>()).put(rank, endNs);
  }

  /** Returns when the slowest rank ended the step. */
  long endNs(int step) {
    return Collections.max(ends.get(step).values());
  }

  /** Returns the duration of each step after the one at which the ranks were held. */
  List<Double> secondsAfter(int heldAt, long releasedNs) {
    var seconds = new ArrayList<Double>();
    long beganNs = releasedNs;
    for (int step : ends.tailMap(heldAt, false).keySet()) {
      seconds.add((endNs(step) - beganNs) / 1e9);
      beganNs = endNs(step);
    }
    return seconds;
  }

  Recovery recovery(int lastFinished, long killedNs, int ranks) {
    int next = lastFinished + 1;
    while (ends.get(next).size() < ranks || Collections.min(ends.get(next).values()) < killedNs) {
      next++;
    }
    long redone =
        ends.headMap(lastFinished, true).keySet().stream()
            .filter(step -> endNs(step) > killedNs)
            .count();
    return new Recovery((endNs(next) - killedNs) / 1e9, (int) redone);
  }
}
