package dev.muster.worker.host;

import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.resume.ResumeRule;
import dev.muster.protocol.resume.ResumeRule.Decision;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Applies the {@link ResumeRule} for the ranks of a script, which alone know the script's own
 * checkpoint. It also remembers which loads have failed on this node. That memory ends with the
 * agent, so a repeated command tries every state again. Any thread.
 */
final class ResumeDesk {
  private static final int PROBLEM_CHARS_MAX = 1000;

  private final Map<Long, String> failures = new LinkedHashMap<>(); // by the generation that failed
  private FromWorker.Recall loading; // the newest; null before the first

  /** A rank reads a state. */
  synchronized void reads(FromWorker.Recall recall) {
    loading = recall;
  }

  /** A rank could not load the state that its generation has read last. */
  synchronized void failed(FromWorker.RestoreFailed failed) {
    if (loading != null && loading.generation() == failed.generation()) {
      String problem = failed.problem();
      failures.putIfAbsent(
          failed.generation(),
          "%d %d %d %s"
              .formatted(
                  failed.generation(),
                  loading.restoreGeneration(),
                  loading.startStep(),
                  problem.substring(0, Math.min(problem.length(), PROBLEM_CHARS_MAX))));
    }
  }

  /** Returns the failed loads, as {@link ToWorker.StatesListed} has them. */
  synchronized List<String> failures() {
    return List.copyOf(failures.values());
  }

  static ToWorker.ResumeChosen answer(FromWorker.ChooseResume question) {
    var states = new ArrayList<ResumeRule.State>();
    for (String state : question.states()) {
      var lines = state.lines().toList();
      var failed = lines.subList(1, lines.size());
      states.add(new ResumeRule.State(Long.parseLong(lines.getFirst()), failed));
    }
    var own = new ResumeRule.Own(question.ownStep(), question.formerOwnStep());
    return switch (ResumeRule.decide(states, own, question.storageProblem())) {
      case Decision.FromState(int index) -> new ToWorker.ResumeChosen("state", index, "");
      case Decision.FromOwnCheckpoint(var reason) -> new ToWorker.ResumeChosen("own", -1, reason);
      case Decision.FromStepZero _ -> new ToWorker.ResumeChosen("start", -1, "");
      case Decision.Refuse(var reason) -> new ToWorker.ResumeChosen("refuse", -1, reason);
    };
  }
}
