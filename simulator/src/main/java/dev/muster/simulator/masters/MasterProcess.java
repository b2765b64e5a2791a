package dev.muster.simulator.masters;

import dev.muster.master.wiring.LeaderTracker;
import dev.muster.master.wiring.LeaderlessTimeout;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.CounterRandom;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToMaster;
import dev.muster.raft.MemoryRecords;
import dev.muster.raft.RaftLogs;
import dev.muster.raft.SharedLog;
import dev.muster.simulator.World;
import dev.muster.worker.link.NodeLinks;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;

/**
 * One life of a master: the production log on MicroRaft, and its {@link LeaderTracker}. Its
 * threads, clock, disk and links are the world's.
 */
final class MasterProcess implements SharedLog.Host, SharedLog.Listener, NodeLinks {
  private static final long CLOSED_NS = 1_000_000; // until the other end of a closed link knows
  private static final long FLUSH_NS = 500_000;
  private static final long SEND_NS = 10_000;
  private static final long LOOK_NS = 400_000_000;
  private static final int[] COMMITS_PER_SNAPSHOT = {20, 200, 5_000};
  private static final double DRIFT = 0.01; // the largest drift of a clock

  private final World world;
  private final SharedMasters masters;
  private final MasterMachine machine;
  private final long draws;
  private final double rate; // the speed of this master's clock
  private final long bootedNs;
  private final SimulatedThread logs;
  private final SimulatedThread changes;
  private final SimulatedThread sends;
  private final Queue<Runnable> missed = new ArrayDeque<>();
  private final Map<NodeId, Connection> links = new HashMap<>(); // by the registered node
  private final LeaderTracker who;
  private final LeaderJob job;
  private SharedLog log;
  private boolean alive = true;
  private boolean paused;
  private double slowness = 1; // how many times slower the disk is
  private int flushesLeft = -1; // flushes until the process is killed; below 0: no kill
  private long backAfterNs;

  MasterProcess(World world, SharedMasters masters, MasterMachine machine) {
    this.world = world;
    this.masters = masters;
    this.machine = machine;
    this.draws = CounterRandom.mix(world.seed(), "master", machine.index(), machine.lives());
    this.rate = 1 + DRIFT * (2 * CounterRandom.unit(CounterRandom.at(draws, 0)) - 1);
    this.bootedNs = world.nowNs();
    this.logs = new SimulatedThread(world, this);
    this.changes = new SimulatedThread(world, this);
    this.sends = new SimulatedThread(world, this);
    this.job = new LeaderJob(world, masters, this);
    this.who =
        new LeaderTracker(machine.address(), changes, job::start, masters::broken, masters::broken);
  }

  void start() {
    who.serves(this);
    look(new LeaderlessTimeout());
    var records = new MemoryRecords(machine.disk(), this::flushes);
    int snapshots = COMMITS_PER_SNAPSHOT[(int) CounterRandom.below(3, CounterRandom.at(draws, 1))];
    var random = new Random(CounterRandom.at(draws, 2));
    try {
      log =
          RaftLogs.on(
              records, machine.address(), masters.addresses(), snapshots, random, this, this);
    } catch (IOException unreadable) {
      throw new IllegalStateException(unreadable);
    } catch (MemoryRecords.PowerLostError lost) {
      // the machine starts another process
    }
  }

  /** Checks the leader periodically, as {@code RunningMaster} does. */
  private void look(LeaderlessTimeout leaderless) {
    if (leaderless.isTooLong(nowNs(), !who.leader().isEmpty())) {
      who.sendAway();
    }
    who.sayWhoLeads();
    world.after(LOOK_NS, () -> run(() -> look(leaderless)));
  }

  MasterMachine machine() {
    return machine;
  }

  /** How fast its clock runs. */
  double rate() {
    return rate;
  }

  /** Runs the task now, or once the process continues; never after its end. */
  void run(Runnable task) {
    if (alive && paused) {
      missed.add(task);
    } else if (alive) {
      try {
        task.run();
      } catch (MemoryRecords.PowerLostError lost) {
        // the rest of the task is lost with the process
      }
    }
  }

  boolean paused() {
    return paused;
  }

  // ---- faults that the world injects

  void pause() {
    paused = true;
    job.pause();
  }

  void resume() {
    paused = false;
    while (!paused && !missed.isEmpty()) {
      run(missed.remove());
    }
    job.resume();
  }

  void slowDisk(double factor) {
    slowness = factor;
  }

  /** Kills the process just before or after one of its next flushes. */
  void killWriting(int draw, long forNs) {
    flushesLeft = draw % 4;
    backAfterNs = forNs;
  }

  private boolean flushes() {
    logs.busy((long) (FLUSH_NS * slowness));
    if (alive && flushesLeft >= 0 && flushesLeft-- == 0) {
      machine.end(false, backAfterNs);
    }
    return !alive;
  }

  /**
   * Ends this process.
   *
   * @param silently whether its clients get no end of file
   */
  void end(boolean silently) {
    alive = false;
    missed.clear();
    job.end();
    if (!silently) {
      List.copyOf(links.values()).forEach(link -> tellClient(link, "end of file"));
    }
  }

  // ---- the log's surroundings

  @Override
  public long nowNs() {
    return (long) ((world.nowNs() - bootedNs) * rate) + (draws >> 2); // a random origin
  }

  @Override
  public void execute(Runnable task) {
    logs.execute(task);
  }

  @Override
  public void schedule(Runnable task, long delayNs) {
    world.after((long) (delayNs / rate), () -> run(() -> logs.execute(task)));
  }

  @Override
  public void send(String to, byte[] message) {
    world.after(logs.leftNs(), () -> run(() -> masters.carry(machine, to, message)));
  }

  /** The message is lost unless the agent has a link here. */
  @Override
  public void send(PeerId to, Message message) {
    sends.busy(SEND_NS);
    sends.execute(() -> {
      var link = links.get(masters.node(to));
      if (link != null && link.current()) {
        world.send(PeerId.MASTER, to, message);
      }
    });
  }

  /** A message of another master arrives. */
  void heard(byte[] message) {
    run(() -> {
      if (log != null) {
        log.received(message);
      }
    });
  }

  @Override
  public void leads(SharedLog.Term term) {
    who.leads(new WatchedTerm(term, masters, machine));
  }

  @Override
  public void follows(String leader) {
    who.follows(leader);
  }

  @Override
  public void failed(String reason) {
    masters.broken(new IllegalStateException(reason));
  }

  // ---- links of agents

  void received(Connection link, ToMaster message) {
    run(() -> {
      if (message instanceof ToMaster.Register) {
        links.put(link.node(), link);
      }
      if (links.get(link.node()) == link) {
        who.received(link.node(), message);
      }
    });
  }

  /** The agent's end is gone. */
  void closed(Connection link, String reason) {
    run(() -> {
      if (links.remove(link.node(), link)) {
        who.disconnected(link.node(), reason);
      }
    });
  }

  @Override
  public void disconnect(NodeId node, String reason) {
    var link = links.get(node);
    if (link != null) {
      world.after(0, () -> closed(link, reason));
      tellClient(link, reason);
    }
  }

  private void tellClient(Connection link, String reason) {
    world.after(
        CLOSED_NS,
        () -> {
          if (link.current()
              && masters.network().connects(machine.place(), link.client().node().peer())) {
            link.client().broken(reason);
          }
        });
  }

  // ---- the job

  LeaderJob job() {
    return job;
  }
}
