package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.protocol.resume.ResumeRule;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** The saved states that groups have failed to load since a group last made a step. */
final class FailedLoads {
  private final SortedMap<CheckpointLedger.Point, List<String>> failures =
      new TreeMap<>(Comparator.reverseOrder());

  void add(CheckpointLedger.Point point, String problem) {
    failures.computeIfAbsent(point, _ -> new ArrayList<>()).add(problem);
  }

  boolean isEmpty() {
    return failures.isEmpty();
  }

  void clear() {
    failures.clear();
  }

  /** Returns the step of the newest state that has failed, or 0. */
  long newestStep() {
    return failures.isEmpty() ? 0 : failures.firstKey().step();
  }

  /** Returns whether the rule gives this state another load. */
  boolean triesAgain(CheckpointLedger.Point point) {
    var state = new ResumeRule.State(point.step(), failures.get(point));
    return ResumeRule.decide(List.of(state), ResumeRule.Own.NONE, "")
        instanceof ResumeRule.Decision.FromState;
  }

  /**
   * Applies the rule to the states that have failed, none of which gets another load.
   *
   * @param hasOlder whether a further state exists
   */
  ResumeRule.Decision decide(boolean hasOlder, ResumeRule.Own own) {
    var states = new ArrayList<ResumeRule.State>();
    failures.forEach((point, failed) -> states.add(new ResumeRule.State(point.step(), failed)));
    if (hasOlder) {
      states.add(ResumeRule.State.untried(Long.MAX_VALUE)); // its ranks compare the steps
    }
    return ResumeRule.decide(states, own, "");
  }
}
