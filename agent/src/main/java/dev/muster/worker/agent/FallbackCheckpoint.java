package dev.muster.worker.agent;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Stores this node's newest snapshots while a halt waits for the end of a long step. Muster does
 * not know when a scheduler's SIGKILL will come, and memory does not outlive the job.
 *
 * <p>The nodes do not agree on a step: during a long step all have the same newest snapshot, and
 * shards of different steps never become a checkpoint. The write ends as soon as the halt's own
 * save begins, so the write does not delay that save.
 */
final class FallbackCheckpoint {
  /** A shorter step ends before anything is written. Docker kills after 10 s. */
  static final long AFTER_NS = 2_000_000_000L;

  private static final AgentEvent.Due DUE = new AgentEvent.Due(AgentEvent.Timer.FALLBACK);

  private enum Stage {
    TRAINING,
    WAITING,
    WRITING,
    OVER
  }

  private final Map<WorkerId, Long> steps = new TreeMap<>(); // each saver's newest snapshot
  private long generation;
  private boolean spansNodes;
  private Stage stage = Stage.TRAINING;

  /**
   * The group halts. A repeated command changes nothing.
   *
   * @param saved the newest step of each worker that has saved one
   */
  void begin(
      LocalGroup group, List<WorkerId> savers, Map<WorkerId, Long> saved, Effects<AgentEvent> fx) {
    if (stage == Stage.TRAINING && !savers.isEmpty()) {
      stage = Stage.WAITING;
      generation = group.generation().number();
      spansNodes = group.nodes() > 1;
      savers.forEach(worker -> steps.put(worker, saved.getOrDefault(worker, 0L)));
      fx.timer(DUE.key(), AFTER_NS, DUE);
    }
  }

  /** A snapshot may have been under way when the halt began. */
  void saved(WorkerId worker, long ofGeneration, long step) {
    if (ofGeneration == generation) {
      steps.replace(worker, step);
    }
  }

  void due(Effects<AgentEvent> fx) {
    long step = stage == Stage.WAITING ? Collections.min(steps.values()) : 0;
    if (step > 0) {
      stage = Stage.WRITING;
      fx.note("snapshot.fallback", "the halt takes long, so a snapshot is stored: step=" + step);
      var workers = List.copyOf(steps.keySet());
      fx.perform(new AgentAction.StoreFallback(workers, generation, step, spansNodes));
    }
  }

  /** The halt's own save begins, which needs the storage and maybe the snapshot's buffer. */
  void giveWay(Effects<AgentEvent> fx) {
    if (stage == Stage.WAITING) {
      fx.cancel(DUE.key());
    } else if (stage == Stage.WRITING) {
      fx.perform(new AgentAction.AbandonFallback());
    }
    stage = stage == Stage.TRAINING ? stage : Stage.OVER;
  }

  /** Another group begins. */
  void forget(Effects<AgentEvent> fx) {
    giveWay(fx);
    steps.clear();
    stage = Stage.TRAINING;
  }
}
