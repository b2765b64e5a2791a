package dev.muster.simulator.cluster;

import dev.muster.master.job.state.JobEvent;
import dev.muster.planner.run.Autopilot;
import dev.muster.planner.run.AutopilotChange;
import dev.muster.planner.run.StepProfile;
import dev.muster.protocol.Group;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Observation;
import dev.muster.simulator.World;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * The autopilot of {@code muster run --auto} over a simulated fleet: it sees what ranks tell of
 * their steps, and has slow nodes rest. What a step takes does not depend here on how many share
 * it, so it keeps the number of workers.
 */
public final class SimulatedAutopilot {
  private static final long EVERY_NS = TimeUnit.SECONDS.toNanos(10);

  private final World world;
  private final Cluster cluster;
  private final Autopilot decides;

  /** Over a cluster that has not started. */
  public SimulatedAutopilot(World world, Cluster cluster) {
    this.world = world;
    this.cluster = cluster;
    int workers = cluster.config().job().workers();
    this.decides =
        new Autopilot(new Autopilot.Limits(workers, workers, ranks -> ranks == workers, true));
  }

  /** From now on. */
  public void begin() {
    world.after(EVERY_NS, this::look);
  }

  private void look() {
    cluster
        .groups()
        .newest()
        .filter(group -> group.form() != null && group.trains(world.nowNs()))
        .ifPresent(group -> decides.see(seen(group.form().group())).ifPresent(this::obey));
    begin();
  }

  private Autopilot.Seen seen(Group group) {
    double stepSeconds = cluster.costs().stepNs() / 1e9;
    var ranks = new ArrayList<StepProfile.Rank>();
    for (int n = 0; n < group.nodes().size(); n++) {
      var node = group.nodes().get(n);
      double own = stepSeconds / cluster.node(node).speed();
      group.at(n).forEach(_ -> ranks.add(new StepProfile.Rank(node.name(), own, 0)));
    }
    return new Autopilot.Seen(
        world.nowNs() / 1e9,
        group.generation().number(),
        cluster.committed(),
        cluster.config().job().workers(),
        cluster.config().job().spares(),
        0,
        0,
        new StepProfile(ranks, 0, ranks.size()));
  }

  private void obey(AutopilotChange change) {
    var told = new Observation("autopilot.changed", change.reason(), Map.of());
    cluster.listener().noted(world.nowNs(), told);
    switch (change) {
      case AutopilotChange.LeaveOut(var nodes, var reason) -> rest(nodes, true, reason);
      case AutopilotChange.TakeBack(var nodes, var reason) -> rest(nodes, false, reason);
      case AutopilotChange.Resize size -> throw new IllegalStateException("not allowed: " + size);
    }
  }

  private void rest(List<String> nodes, boolean on, String reason) {
    for (var node : nodes) {
      if (!cluster.master().ask(new JobEvent.RestRequested(0, new NodeId(node), on, reason))) {
        decides.refused();
      }
    }
  }
}
