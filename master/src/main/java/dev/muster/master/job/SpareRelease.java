package dev.muster.master.job;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Comparator;
import java.util.List;

/** Ends the job's warm spares when a node is short of memory; its other nodes hold as much. */
final class SpareRelease {
  private final JobState state;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final WorkersPerNode shares;

  SpareRelease(JobState state, Fleet fleet, AgentCommands orders, WorkersPerNode shares) {
    this.state = state;
    this.fleet = fleet;
    this.orders = orders;
    this.shares = shares;
  }

  void memoryShort(ToMaster.MemoryShort report, Effects<JobEvent> fx) {
    var job = state.asked().job();
    if (job.spares() == 0 || state.ending()) {
      return;
    }
    fx.note(
        "memory.short",
        ("node %s is short of memory (%s): the job gives up its warm spares, so recoveries take"
                + " longer; raise the memory limit to keep them")
            .formatted(report.node(), report.text()));
    state.resized(new JobEvent.Resized(job.workers(), job.minWorkers(), 0, state.asked().agents()));
    shares.addUpNodes();
    if (shares.followsNodes()) {
      fleet.nodes().forEach(node -> endBeyond(shares.mostRanks(node), fleet.on(node), fx));
    } else {
      endBeyond(job.workers(), fleet.workers(_ -> true), fx);
    }
  }

  /** Workers that a group still needs stay, first those that hold a state or are ready. */
  private void endBeyond(int ranks, List<Worker> workers, Effects<JobEvent> fx) {
    var alive = workers.stream().filter(Worker::eligible).toList();
    var surplus =
        alive.reversed().stream()
            .filter(worker -> !worker.member())
            .sorted(Comparator.comparingLong(Worker::appliedStep).thenComparing(Worker::ready))
            .limit(Math.max(0, alive.size() - ranks))
            .toList();
    for (var spare : surplus) {
      fleet.condemn(spare);
      orders.send(spare.id.node(), new ToAgent.Kill(spare.id, 0, "memory is short"), fx);
    }
  }
}
