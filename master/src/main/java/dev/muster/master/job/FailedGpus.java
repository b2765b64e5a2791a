package dev.muster.master.job;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/**
 * Shrinks a node whose GPUs have failed to one worker for each sound GPU. Workers that are missing
 * then start on other nodes, or the group shrinks, as after any other loss.
 */
final class FailedGpus {
  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final WorkerLifecycle workers;
  private final TrainingGroup groupLife;

  FailedGpus(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      WorkerLifecycle workers,
      TrainingGroup groupLife) {
    this.workers = workers;
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.groupLife = groupLife;
  }

  void reported(Node node, ToMaster.GpusFailed report, Effects<JobEvent> fx) {
    if (!report.failed().equals(node.failedGpus())) {
      fx.note(event(node, report));
    }
    fleet.gpusFailed(node, report.failed(), report.sound());
    if (job.ending()) {
      return;
    }
    for (var spare : surplus(node, report)) {
      fleet.condemn(spare);
      orders.send(node.id, new ToAgent.Kill(spare.id, 0, "no sound GPU is free for it"), fx);
    }
    for (var id : report.killed()) { // a process on a failed GPU may take long to end
      if (job.group().contains(id)) {
        workers.lost(id, "worker %s lost its GPU: %s".formatted(id, report.failed()), 0, fx);
      }
    }
    groupLife.gather(fx);
  }

  /** The spares that can get no GPU. Members and ready spares are kept first. */
  private List<Worker> surplus(Node node, ToMaster.GpusFailed report) {
    var alive = fleet.on(node).stream().filter(worker -> !worker.condemned()).toList();
    var kept =
        alive.stream()
            .filter(worker -> !report.killed().contains(worker.id))
            .sorted(Comparator.comparing((Worker w) -> !isMember(w)).thenComparing(w -> !w.ready()))
            .limit(node.slots())
            .toList();
    return alive.stream().filter(worker -> !isMember(worker) && !kept.contains(worker)).toList();
  }

  private boolean isMember(Worker worker) {
    return job.group().contains(worker.id);
  }

  private static Observation event(Node node, ToMaster.GpusFailed report) {
    String how = report.failed().contains(ToAgent.BarGpus.FAULT) ? "replace" : "reset or replace";
    return new Observation(
        "gpu.failed",
        ("node %s takes no more ranks on %s: soundGpus=%d; to use a GPU again, %s it"
                + " and restart the node's agent")
            .formatted(node.id, report.failed(), report.sound(), how),
        Map.of("node", node.id.name(), "failed", report.failed(), "soundGpus", report.sound()));
  }
}
