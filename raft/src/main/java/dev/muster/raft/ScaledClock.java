package dev.muster.raft;

import io.microraft.RaftConfig;
import io.microraft.executor.RaftNodeExecutor;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * The clock of MicroRaft, which counts in whole seconds. That is slow for hosts of one network, so
 * MicroRaft's second is a fifth of a real second. The clock of a restarted member starts at 0: the
 * member may have heard a leader just before, and grants no vote until that leader's timeout.
 *
 * <p>Time in which this member got no CPU does not count. On an overloaded host the member would
 * otherwise take its own pauses for the silence of its peers, and the leader would change again and
 * again. Elections take longer there for the same reason. A sole member has no peers, so its clock
 * needs no ticks.
 */
final class ScaledClock extends Clock implements RaftNodeExecutor {
  private static final int FASTER = 5;
  private static final int PERIOD_SECONDS = 1;
  private static final int SOLE_PERIOD_SECONDS = 50;
  private static final int SILENCE_SECONDS = 6;

  /** In MicroRaft's time. With less, a busy host's answers arrive after the next request. */
  private static final int ELECTION_MILLIS = 3_000;

  private static final int STAGGER_MILLIS = 1_500;
  private static final long NS_PER_MS = 1_000_000;

  private static final long TICK_NS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long TICK_NS_MAX = 3 * TICK_NS / 2; // the most that counts per tick

  private static final long DELAY_NS_MIN = NS_PER_MS; // a delay with less than this left is over

  private static final int PATIENCE = 3; // how many times slower a leader's clock runs

  private static final double SLOWEST = 20;
  private static final double FADES = 0.9; // the share of the slowness that remains after a tick

  /** Other members may lead once a leader was not heard for so long. */
  static final long SILENCE_NS = TimeUnit.SECONDS.toNanos(SILENCE_SECONDS) / FASTER;

  private final SharedLog.Host host;
  private final boolean sole;
  private int patience = 1;
  private double slowness = 1; // how many times too long the recent ticks took
  private long countedNs;
  private long tickedNs;
  private List<Runnable> together; // the tasks of a batch; null: each task runs on its own

  /**
   * Starts the clock.
   *
   * @param former whether the member was restarted
   * @param sole whether it is the only member
   */
  ScaledClock(SharedLog.Host host, boolean former, boolean sole) {
    this.sole = sole;
    this.host = host;
    this.countedNs = former ? 0 : SILENCE_NS;
    this.tickedNs = host.nowNs();
    if (!sole) {
      host.schedule(this::tick, TICK_NS);
    }
  }

  private void tick() {
    countedNs = count();
    double late = (double) (host.nowNs() - tickedNs) / TICK_NS;
    slowness = Math.clamp(late, Math.max(1, FADES * slowness), SLOWEST);
    tickedNs = host.nowNs();
    host.schedule(this::tick, TICK_NS);
  }

  private long count() {
    long passedNs = host.nowNs() - tickedNs;
    return countedNs + (sole ? passedNs : Math.min(TICK_NS_MAX, passedNs)) / patience;
  }

  /**
   * A leader steps down when a majority is silent. Its clock runs slower because the followers may
   * only be busy, and no entry commits without them meanwhile.
   *
   * @param now whether this member leads
   */
  void leads(boolean now) {
    int due = now ? PATIENCE : 1;
    if (patience != due) {
      countedNs = count();
      tickedNs = host.nowNs();
      patience = due;
    }
  }

  /**
   * Returns MicroRaft's configuration: heartbeats, timeouts and batch sizes.
   *
   * @param place this member's index, which gives it an election timeout of its own; otherwise two
   *     candidates could split the vote again and again
   */
  RaftConfig config(int commitsPerSnapshot, int place) {
    return RaftConfig.newBuilder()
        .setLeaderHeartbeatPeriodSecs(sole ? SOLE_PERIOD_SECONDS : PERIOD_SECONDS)
        .setLeaderHeartbeatTimeoutSecs(sole ? SOLE_PERIOD_SECONDS : SILENCE_SECONDS)
        .setRaftNodeReportPublishPeriodSecs(
            sole ? SOLE_PERIOD_SECONDS : RaftConfig.DEFAULT_RAFT_NODE_REPORT_PUBLISH_PERIOD_SECS)
        .setLeaderElectionTimeoutMillis(ELECTION_MILLIS + place * STAGGER_MILLIS)
        .setAppendEntriesRequestBatchSize(64)
        .setCommitCountToTakeSnapshot(commitsPerSnapshot)
        .setMaxPendingLogEntryCount(1_000)
        .build();
  }

  @Override
  public void execute(Runnable task) {
    if (together == null) {
      host.execute(task);
    } else {
      together.add(task);
    }
  }

  @Override
  public void submit(Runnable task) {
    execute(task);
  }

  /**
   * Runs all tasks that {@code many} submits as one task of the host. Call it within a host's task.
   */
  void together(Runnable many) {
    var tasks = new ArrayList<Runnable>();
    together = tasks;
    many.run();
    together = null;
    host.execute(() -> tasks.forEach(Runnable::run));
  }

  @Override
  public void schedule(Runnable task, long delay, TimeUnit unit) {
    long delayNs = unit.toNanos(delay) / FASTER;
    if (sole || unit.toMillis(delay) < ELECTION_MILLIS) {
      host.schedule(task, delayNs);
    } else {
      scheduleSlowly(task, delayNs);
    }
  }

  /**
   * Waits in ticks, since a host that was slow when an election began may have become fast again.
   */
  private void scheduleSlowly(Runnable task, long leftNs) {
    if (leftNs < DELAY_NS_MIN) {
      task.run();
      return;
    }
    long fromNs = host.nowNs();
    host.schedule(
        () -> {
          long passedNs = (long) ((host.nowNs() - fromNs) / slowness);
          scheduleSlowly(task, leftNs - Math.min(TICK_NS, passedNs));
        },
        Math.min(TICK_NS, (long) (slowness * leftNs)));
  }

  @Override
  public long millis() {
    return count() * FASTER / NS_PER_MS;
  }

  @Override
  public Instant instant() {
    return Instant.ofEpochMilli(millis());
  }

  @Override
  public ZoneId getZone() {
    return ZoneOffset.UTC;
  }

  @Override
  public Clock withZone(ZoneId zone) {
    return this;
  }
}
