package dev.muster.master.job.group;

import dev.muster.master.job.end.Restarts;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Staffing;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.WorkerLaunched;

/** Starts the workers that a job lacks, members first and then spares, each where there is room. */
final class MissingWorkerLauncher {
  private static final long LATE_NS = 500_000_000L;

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final WorkersPerNode shares;
  private final Restarts restarts;

  MissingWorkerLauncher(
      JobView job, Fleet fleet, AgentCommands orders, WorkersPerNode shares, Restarts restarts) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.shares = shares;
    this.restarts = restarts;
  }

  void launch(Effects<JobEvent> fx) {
    if (job.ending() || backsOff(fx)) {
      return;
    }
    launchMissing(fx);
    for (int left = unfilledRanks(); left > 0; left--) {
      fleet.roomiest(shares.mostRanks()).ifPresent(node -> launchOn(node, fx));
    }
  }

  /** Whether workers are missing that may not start yet. */
  boolean backsOff(Effects<JobEvent> fx) {
    return (missing() > 0 || unfilledRanks() > 0) && restarts.backOff(fx);
  }

  private int missing() {
    var count = fleet.count();
    var view =
        new Staffing.View(
            count.survivors(),
            count.spares(),
            count.starting(),
            job.phase() == Phase.TRAINING,
            job.firstGroup() || resumesWithoutWorkers());
    return Staffing.launches(view, job.config().staffing());
  }

  /** The workers of a resumed run replace no lost ones, so they start under --no-replace too. */
  private boolean resumesWithoutWorkers() {
    return !job.config().staffing().replace() && job.nodesReturn() && fleet.count().members() == 0;
  }

  /** A spare on a node that has all the ranks it may have cannot take a rank of another node. */
  private int unfilledRanks() {
    int most = shares.mostRanks();
    boolean limited = most != Integer.MAX_VALUE && !job.firstGroup();
    if (!limited || !job.config().staffing().replace() || fleet.roomiest(most).isEmpty()) {
      return 0;
    }
    return job.spec().workers() - fleet.seatable(most);
  }

  private void launchMissing(Effects<JobEvent> fx) {
    for (int left = missing(); left > 0; left--) {
      var node = fleet.roomiest(perNodeLimit(fx));
      if (node.isEmpty()) {
        return;
      }
      if (buggified(Buggify.LAUNCH_LATE, fx)) {
        fx.timer("launch", LATE_NS, new JobEvent.Recheck());
        return;
      }
      launchOn(node.get(), fx);
    }
  }

  private boolean buggified(Buggify point, Effects<JobEvent> fx) {
    return fx.buggified(point, job.highest().number());
  }

  /** At first no node gets more than its share: the others may still be on their way. */
  private int perNodeLimit(Effects<JobEvent> fx) {
    var spec = job.spec();
    int most = shares.mostRanks();
    int limit = most == Integer.MAX_VALUE ? most : most + spec.spares();
    return job.firstGroup() && buggified(Buggify.CROWDED_START, fx)
        ? limit
        : Math.min(limit, shares.ofNode(spec.workers() + spec.spares(), fx.nowNs()));
  }

  void launchOn(Node node, Effects<JobEvent> fx) {
    var worker = fleet.add(new WorkerId(node.id, node.nextWorkerNumber()), fx.nowNs());
    fx.note(new WorkerLaunched(worker.id).observation());
    orders.send(node.id, new ToAgent.Launch(worker.id, null), fx);
    fx.timer(
        "start/" + worker.id, startTimeoutNs(worker.id, fx), new JobEvent.StartOverdue(worker.id));
  }

  private long startTimeoutNs(WorkerId worker, Effects<JobEvent> fx) {
    long timeoutNs = job.spec().startTimeoutNs();
    boolean early = fx.buggified(Buggify.START_OVERDUE_EARLY, worker.hashCode());
    return early ? GroupBuggify.soon(timeoutNs) : timeoutNs;
  }
}
