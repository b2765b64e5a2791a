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

/** Ends the job's warm spares when they are of no use, or when any node is short of memory. */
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
    if (state.spares() == 0 || state.ending()) {
      return;
    }
    fx.note(
        "memory.short",
        ("node %s is short of memory (%s): the job gives up its warm spares, so recoveries take"
                + " longer; raise the memory limit to keep them")
            .formatted(report.node(), report.text()));
    state.resized(new JobEvent.Resized(job.workers(), job.minWorkers(), 0, state.asked().agents()));
    shares.addUpNodes();
    endAll("memory is short", fx);
  }

  /** The script's recovery level is known once a group trains. */
  void trainingBegan(Effects<JobEvent> fx) {
    if (state.spares() < state.spec().spares()) {
      endAll("all ranks restart after a failure", fx);
    }
  }

  private void endAll(String reason, Effects<JobEvent> fx) {
    if (shares.followsNodes()) {
      fleet.nodes().forEach(node -> endBeyond(shares.mostRanks(node), fleet.on(node), reason, fx));
    } else {
      endBeyond(state.spec().workers(), fleet.workers(_ -> true), reason, fx);
    }
  }

  /** Workers that a group still needs stay, preferably workers that hold a state or are ready. */
  private void endBeyond(int ranks, List<Worker> workers, String reason, Effects<JobEvent> fx) {
    var alive = workers.stream().filter(Worker::eligible).toList();
    var surplus =
        alive.reversed().stream()
            .filter(worker -> !worker.member())
            .sorted(Comparator.comparingLong(Worker::appliedStep).thenComparing(Worker::ready))
            .limit(Math.max(0, alive.size() - ranks))
            .toList();
    for (var spare : surplus) {
      fleet.condemn(spare);
      orders.send(spare.id.node(), new ToAgent.Kill(spare.id, 0, reason), fx);
    }
  }
}
