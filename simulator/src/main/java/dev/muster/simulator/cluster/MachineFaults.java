package dev.muster.simulator.cluster;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.simulator.World;
import java.util.concurrent.TimeUnit;

/** What the world does to a machine, or to the agent that runs there. */
public final class MachineFaults {
  private final World world;
  private final Cluster cluster;

  MachineFaults(World world, Cluster cluster) {
    this.world = world;
    this.cluster = cluster;
  }

  /** The agent is killed, its processes go with it; the link breaks at once. A new one follows. */
  public boolean killAgent(int node, long forNs) {
    var target = cluster.node(node);
    if (!target.up()) {
      return false;
    }
    target.endAgent();
    cluster.master().lost(target.id(), "end of file");
    world.after(forNs, target::boot);
    return true;
  }

  /** The host is gone without a word, and comes back as a new one; its memory is empty then. */
  public boolean down(int node, long forNs) {
    var target = cluster.node(node);
    boolean was = target.up();
    cluster.master().hostDown(target, forNs);
    target.down();
    if (was) {
      world.after(forNs, () -> repaired(target, target::boot));
    }
    return was;
  }

  /** Gives a repaired node to the scheduler for its next request; without one, it rejoins. */
  private void repaired(SimulatedNode node, Runnable rejoin) {
    cluster.scheduler().ifPresentOrElse(scheduler -> scheduler.repaired(node), rejoin);
  }

  /** SIGSTOP of the agent; its workers go on until their lease ends. */
  public boolean pauseAgent(int node, long forNs) {
    var target = cluster.node(node);
    target.pause();
    world.after(forNs, target::resume);
    return target.up();
  }

  /** The node's clock jumps, and from now on runs {@code rate} times as fast. */
  public boolean clock(int node, long stepNs, double rate, long forNs) {
    var target = cluster.node(node);
    target.clock(stepNs, rate);
    if (rate != 1) {
      world.after(forNs, () -> target.clock(0, 1));
    }
    return target.up();
  }

  /** Every member waits for this node, which computes at {@code speed} for a while. */
  public boolean slow(int node, double speed, long forNs) {
    var target = cluster.node(node);
    speed(target, speed);
    world.after(forNs, () -> speed(target, 1));
    return target.up();
  }

  private void speed(SimulatedNode target, double speed) {
    target.speed(speed);
    cluster.groups().speedChanged();
  }

  /** The node's agent is asked to leave in good order, and the host comes back later. */
  public boolean maintain(int node, long forNs) {
    var target = cluster.node(node);
    if (!target.up()) {
      return false;
    }
    target.leave("planned maintenance");
    world.after(forNs, () -> repaired(target, target::reboot));
    return true;
  }

  /** An operator lets the node rest, and wakes it later. */
  public boolean rest(int node, long forNs) {
    var id = cluster.id(node);
    world.after(forNs, () -> wake(id));
    return cluster.master().ask(new JobEvent.RestRequested(0, id, true, "a drill says so"));
  }

  private void wake(NodeId id) {
    boolean heard =
        cluster.master().ask(new JobEvent.RestRequested(0, id, false, "its time is over"));
    if (!heard && cluster.result() == null) {
      world.after(TimeUnit.SECONDS.toNanos(1), () -> wake(id));
    }
  }
}
