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
 * Time as MicroRaft sees it: it counts in whole seconds, which is slow for hosts of one network, so
 * its second is a fifth of ours. At its start the clock of a member that was there before says 0:
 * it may have heard a leader just then, and grants no vote before that leader's time is over.
 *
 * <p>Moments in which this member itself got no processor do not count: on a host that is
 * overloaded it would take its own pauses for the silence of others, and masters would change again
 * and again. Elections take longer there for the same reason. A sole member has no others, so its
 * clock does not tick.
 */
final class ScaledClock extends Clock implements RaftNodeExecutor {
  private static final int FASTER = 5;
  private static final int PERIOD_SECONDS = 1;
  private static final int SOLE_PERIOD_SECONDS = 50;
  private static final int SILENCE_SECONDS = 6;

  /** As MicroRaft counts. Shorter: on a busy host answers come after the next question. */
  private static final int ELECTION_MILLIS = 3_000;

  private static final int APART_MILLIS = 1_500;
  private static final long NS_PER_MS = 1_000_000;

  private static final long TICK_NS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long MOST_NS = 3 * TICK_NS / 2; // that counts between two ticks

  private static final long ENOUGH_NS = NS_PER_MS; // of a delay, that it is over

  private static final int PATIENCE = 3; // of a leader

  private static final double SLOWEST = 20;
  private static final double FADES = 0.9; // each tick

  /** Others may lead once a leader was not heard for so long. */
  static final long SILENCE_NS = TimeUnit.SECONDS.toNanos(SILENCE_SECONDS) / FASTER;

  private final SharedLog.Host host;
  private final boolean sole;
  private int patience = 1;
  private double slowness = 1; // of this member, lately
  private long countedNs;
  private long tickedNs;
  private List<Runnable> together; // null: each on its own

  /**
   * Begins now.
   *
   * @param former whether the member was there before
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
    return countedNs + (sole ? passedNs : Math.min(MOST_NS, passedNs)) / patience;
  }

  /**
   * A leader gives up when most others are silent. Its time goes slower for that: they may be busy,
   * and what they have not confirmed does not count meanwhile.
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
        .setLeaderElectionTimeoutMillis(ELECTION_MILLIS + place * APART_MILLIS)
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

  /** What is to be executed by this is one task of the host. Within another one. */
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

  /** Step by step: a host that was slow when an election began may not be any more. */
  private void scheduleSlowly(Runnable task, long leftNs) {
    if (leftNs < ENOUGH_NS) {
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
