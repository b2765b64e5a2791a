package dev.muster.simulator.masters;

import dev.muster.protocol.PeerId;
import dev.muster.raft.MemoryRecords;
import dev.muster.raft.RaftLogs;
import dev.muster.simulator.World;

/** Where a master lives: its disk outlives its processes, unless it is lost, too. */
final class MasterMachine {
  private final World world;
  private final SharedMasters masters;
  private final int index;
  private final String address;
  private final PeerId place;
  private MemoryRecords.Disk disk = new MemoryRecords.Disk();
  private MasterProcess process; // null: there is none now
  private boolean dark; // without power
  private long offUntilNs;
  private long lives;
  private long owed; // newest entry that there was when its disk was lost

  /**
   * Without a process.
   *
   * @param place its host, as the network knows it
   */
  MasterMachine(World world, SharedMasters masters, int index, String address, PeerId place) {
    this.world = world;
    this.masters = masters;
    this.index = index;
    this.address = address;
    this.place = place;
  }

  int index() {
    return index;
  }

  String address() {
    return address;
  }

  PeerId place() {
    return place;
  }

  MemoryRecords.Disk disk() {
    return disk;
  }

  /** Null: there is none now. */
  MasterProcess process() {
    return process;
  }

  /** Grows with each of its processes. */
  long lives() {
    return lives;
  }

  /** Whether its kernel answers that host. */
  boolean reached(PeerId from) {
    return !dark && masters.network().connects(from, place);
  }

  /** Number of the newest entry of the log that its disk has. */
  long newest() {
    return RaftLogs.newest(disk);
  }

  /** Whether it has what it had before its disk was lost, or as much. */
  boolean whole() {
    return newest() >= owed;
  }

  void boot() {
    if (process == null && world.nowNs() >= offUntilNs) {
      dark = false;
      lives++;
      process = new MasterProcess(world, masters, this);
      process.start();
    }
  }

  /**
   * Ends the master's process and restarts it after {@code forNs}.
   *
   * @param power whether the machine loses power too, so that peers are not notified
   */
  void end(boolean power, long forNs) {
    dark |= power;
    offUntilNs = Math.max(offUntilNs, world.nowNs() + forNs);
    world.after(forNs, this::boot);
    if (process != null) {
      var former = process;
      process = null;
      former.end(power);
    }
  }

  /**
   * With all that is on it.
   *
   * @param newest entry that any of the masters has
   */
  void loseDisk(long newest) {
    disk = new MemoryRecords.Disk();
    owed = newest;
  }
}
