package dev.muster.worker.host;

import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.AgentEvent.CheckpointCommitted;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Reports whether the shards that a script's ranks save by themselves have reached storage. The
 * master takes a node's newest report for all of the node's ranks, so one rank's success is not
 * reported while another rank's shard is missing. Any thread.
 */
final class ShardReports {
  private final Consumer<AgentEvent> sink;
  private final Map<String, CheckpointCommitted> failures = new HashMap<>(); // by snapshot name

  ShardReports(Consumer<AgentEvent> sink) {
    this.sink = sink;
  }

  /** Takes the outcome for the shard from the snapshots of this name. */
  synchronized void report(String name, CheckpointCommitted outcome) {
    if (!outcome.problem().isEmpty()) {
      failures.put(name, outcome);
      sink.accept(outcome);
      return;
    }
    failures.remove(name);
    if (failures.values().stream().allMatch(failure -> supersedes(outcome, failure))) {
      sink.accept(outcome);
    }
  }

  private static boolean supersedes(CheckpointCommitted success, CheckpointCommitted failure) {
    return success.generation() == failure.generation()
        ? success.step() > failure.step()
        : success.generation() > failure.generation();
  }
}
