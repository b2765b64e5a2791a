package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import java.util.function.Predicate;

/** The workers on nodes that stay, which are to take the ranks of nodes that leave. */
public final class Successors {
  private final JobView job;
  private final Fleet fleet;
  private final WorkersPerNode shares;
  private final LayoutChoice layouts;
  private final QuorumWait gathering;
  private Generation generation = Generation.NONE;
  private int launched; // successors launched while that generation trains

  /** Creates the tracker for the drains of one job. */
  public Successors(
      JobView job, Fleet fleet, WorkersPerNode shares, LayoutChoice layouts, QuorumWait gathering) {
    this.job = job;
    this.fleet = fleet;
    this.shares = shares;
    this.layouts = layouts;
    this.gathering = gathering;
  }

  /**
   * Starts the missing successors where there is room: at most one for each rank that leaves, in
   * addition to workers that complete tensor-parallel groups.
   */
  void launch(Effects<JobEvent> fx) {
    if (shares.followsNodes()) {
      return; // Each node runs its own workers anyway.
    }
    if (!job.isNewest(generation)) {
      generation = job.group().generation();
      launched = 0;
    }
    gathering.launchTensorGroups(fx);
    int leaving = fleet.workers(w -> w.member() && fleet.node(w.id.node()).leaves()).size();
    int missing =
        job.spec().replace() ? job.group().worldSize() - possibleRanks(Worker::eligible) : 0;
    for (int left = Math.min(missing, leaving - launched); left > 0; left--) {
      var node = fleet.roomiest(shares.mostRanks());
      if (node.isEmpty()) {
        return;
      }
      launched++;
      gathering.replace(node.get().id, fx);
    }
  }

  /** Whether the next group would be larger with workers that are still starting. */
  boolean starting() {
    return ready() < Math.min(job.spec().workers(), possibleRanks(Worker::eligible));
  }

  /** Whether the ready workers are enough for a group. */
  boolean suffice() {
    return suffice(ready());
  }

  private boolean suffice(int workers) {
    return !layouts.sizes(job.files().atMost(Math.min(workers, job.spec().workers()))).isEmpty();
  }

  /** Whether a group could form if this node left too. */
  boolean sufficeWithout(NodeId node) {
    return suffice(
        possibleRanks(worker ->
            !worker.id.node().equals(node)
                && worker.eligible()
                && (worker.ready() || worker.member())));
  }

  private int ready() {
    return possibleRanks(worker -> worker.eligible() && worker.ready());
  }

  /** How many of these workers could have a rank on a node that stays. */
  private int possibleRanks(Predicate<Worker> which) {
    return fleet.nodes().stream()
        .filter(node -> !node.leaves())
        .mapToInt(node ->
            (int) fleet.on(node).stream().filter(which).limit(shares.mostRanks(node)).count())
        .sum();
  }
}
