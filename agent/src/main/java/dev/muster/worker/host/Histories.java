package dev.muster.worker.host;

import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.state.storage.History;
import dev.muster.worker.agent.AgentAction;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The {@link History} of each recent group on this node. A rank may begin before the step that its
 * master has chosen, so the lowest step in any order or report counts. Any thread.
 */
final class Histories {
  /** A state is written to storage at the latest a few generations after its own. */
  private static final int GENERATIONS_MAX = 1000;

  private final TreeMap<Long, Long> starts = new TreeMap<>(); // by generation
  private long trained; // the newest generation that has saved; 0: none

  /** Called before the agent performs the action. */
  void observe(AgentAction action) {
    if (action instanceof AgentAction.Tell(var _, ToWorker.Form form)) {
      beganBy(form.generation(), form.startStep());
    }
  }

  /** Called before the agent acts on the message. */
  void observe(FromWorker message) {
    switch (message) {
      case FromWorker.Recall recall -> beganBy(recall.generation(), recall.startStep());
      case FromWorker.SavesFiles files when files.durable() ->
          beganBy(files.generation(), files.step());
      case FromWorker.Saved saved -> of(saved.generation(), saved.step());
      default -> {}
    }
  }

  /** Returns the history of a group that has saved this step. */
  synchronized History of(long generation, long step) {
    trained = Math.max(trained, generation);
    return new History(generation, beganBy(generation, step));
  }

  /**
   * Returns the history of the newest group that has saved, which proves that its state has loaded.
   */
  synchronized Optional<History> trained() {
    return Optional.ofNullable(starts.get(trained)).map(start -> new History(trained, start));
  }

  private synchronized long beganBy(long generation, long step) {
    long start = starts.merge(generation, step, Math::min);
    if (starts.size() > GENERATIONS_MAX) {
      starts.pollFirstEntry();
    }
    return start;
  }
}
