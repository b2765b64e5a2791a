package dev.muster.simulator.masters;

import dev.muster.simulator.World;
import java.util.concurrent.Executor;

/** A thread of a master's process: its tasks come one after the other, in order. */
final class SimulatedThread implements Executor {
  private final World world;
  private final MasterProcess process;
  private long busyUntilNs;

  SimulatedThread(World world, MasterProcess process) {
    this.world = world;
    this.process = process;
  }

  @Override
  public void execute(Runnable task) {
    busy(1);
    world.after(leftNs(), () -> process.run(task));
  }

  /** It waits for the disk, or does something else that takes so long. */
  void busy(long ns) {
    busyUntilNs = Math.max(busyUntilNs, world.nowNs()) + ns;
  }

  /** Until it has done what it has to do. */
  long leftNs() {
    return Math.max(0, busyUntilNs - world.nowNs());
  }
}
