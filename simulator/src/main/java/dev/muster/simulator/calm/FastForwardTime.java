package dev.muster.simulator.calm;

import dev.muster.master.health.LastHeard;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.simulator.World;
import dev.muster.simulator.cluster.Cluster;
import dev.muster.simulator.cluster.SimulatedGroup;
import dev.muster.simulator.cluster.SimulatedNode;
import dev.muster.simulator.cluster.TimeSkipping;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Skips what calm nodes do by themselves: beats, leases, looks for hangs, and the way from one
 * group into the next. The resulting state is computed only when it could be observed. Not for jobs
 * that make checkpoints of their own: their nodes do more than that.
 */
public final class FastForwardTime implements TimeSkipping {
  private final World world;
  private final Cluster cluster;
  private final Uplinks uplinks;
  private final HeartbeatGrid heartbeats;
  private final Answers answers;
  private final Regrouping regrouping;
  private final List<QuiescentNode> nodes = new ArrayList<>(); // by their numbers
  private final long restlessNs;
  private CalmMaster master; // the newest
  private SimulatedGroup lastTold; // its last step is known to the master
  private long restlessUntilNs;

  /** That of this cluster, which has no nodes yet. */
  public FastForwardTime(World world, Cluster cluster) {
    this.world = world;
    this.cluster = cluster;
    this.uplinks = new Uplinks(cluster.size());
    this.heartbeats = new HeartbeatGrid(cluster.size());
    this.answers = new Answers(world, this);
    this.regrouping = new Regrouping(world, uplinks, answers);
    this.restlessNs = restlessNs(cluster.config());
  }

  /** After it a node would have been found silent. */
  private static long restlessNs(JobConfig config) {
    return 3 * config.nodeTimeoutNs() + config.leaseNs();
  }

  // ---- what the world asks

  @Override
  public Core<JobEvent> master(Core<JobEvent> core) {
    disturbed(); // it takes all nodes for heard of now
    lastTold = null;
    master = new CalmMaster(core, this);
    return master;
  }

  @Override
  public LastHeard lastHeard() {
    return this::of;
  }

  private QuiescentNode of(NodeId id) {
    return nodes.get(cluster.node(id).index());
  }

  @Override
  public OfNode of(SimulatedNode node) {
    var calm = new QuiescentNode(world, this, node);
    nodes.add(calm);
    return calm;
  }

  @Override
  public void passed(SimulatedGroup group, Milestone milestone) {
    regrouping.passed(group, milestone);
  }

  /**
   * Until the node would have been found silent, health checks may find something. That it is
   * fenced or forgotten later gives them nothing new to find.
   */
  @Override
  public void disturbed() {
    restlessUntilNs = world.nowNs() + restlessNs;
    if (master != null && master.asleep() && cluster.master().up()) {
      cluster.master().inside(master::wake);
    }
  }

  // ---- what its parts ask

  Cluster cluster() {
    return cluster;
  }

  Uplinks uplinks() {
    return uplinks;
  }

  HeartbeatGrid heartbeats() {
    return heartbeats;
  }

  Answers answers() {
    return answers;
  }

  Regrouping regrouping() {
    return regrouping;
  }

  QuiescentNode node(int number) {
    return nodes.get(number);
  }

  /** Whether health checks can find nothing new. */
  boolean quiet() {
    return world.nowNs() > restlessUntilNs
        && nodes.stream().allMatch(node -> node.isCalm() || node.isKnownToBeDown());
  }

  void masterHearsAnswers() {
    cluster.master().inside(master::hearAnswers);
  }

  /** What the master answers to a beat that was not played. */
  List<Message> masterHears(NodeId from, ToMaster beat, long atNs) {
    var replies = new ArrayList<Message>();
    cluster.master().inside(fx -> replies.addAll(master.hear(from, beat, atNs, fx)));
    return replies;
  }

  /**
   * The newest beat of the newest group that was not played; empty when all were, or when the group
   * has ended and its last step was told.
   */
  Optional<CalmMaster.LateBeat> newestBeat() {
    return cluster.groups().newest().filter(group -> group != lastTold).flatMap(this::newestBeat);
  }

  private Optional<CalmMaster.LateBeat> newestBeat(SimulatedGroup group) {
    QuiescentNode newest = null;
    long readNs = -1;
    for (int place = 0, size = group.nodes().size(); place < size; place++) {
      int index = group.nodeIndex(place);
      if (heartbeats.lastReadAtMostNs(index, world.nowNs()) <= readNs) {
        continue;
      }
      var node = nodes.get(index);
      long nodeNs = node.lastReadNs();
      if (nodeNs > readNs && node.isIn(group)) { // it may have lost its members since
        newest = node;
        readNs = nodeNs;
      }
    }
    lastTold = newest != null && group.endedBy(readNs) ? group : lastTold;
    return newest == null || !group.restored(readNs)
        ? Optional.empty()
        : Optional.of(
            new CalmMaster.LateBeat(
                newest.id(), newest.beat(group, readNs), newest.arrivalAtMasterNs(readNs)));
  }
}
