package dev.muster.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class ScaledClockTest {
  private static final long MS = TimeUnit.MILLISECONDS.toNanos(1);
  private static final long ELECTION_MILLIS = 6_000; // in MicroRaft's time; 1,200 ms in real time

  private final Clock host = new Clock();
  private final ScaledClock pace = new ScaledClock(host, false, false);
  private long ranNs = -1;

  private void startsElection() {
    pace.schedule(() -> ranNs = host.nowNs, ELECTION_MILLIS, TimeUnit.MILLISECONDS);
  }

  @Test
  void givenAQuickHost_whenAnElectionWaits_thenAsLongAsItIsTo() {
    startsElection();
    host.runs(1_300 * MS);
    assertThat(ranNs).isEqualTo(1_200 * MS);
  }

  /** The host has stalled once, and is as fast as before. */
  @Test
  void givenAHostThatStoodStill_whenAnElectionWaits_thenNotForAllTheTimeOfASlowOne() {
    host.runs(1_000 * MS);
    host.standsStill(7_000 * MS);
    long fromNs = host.nowNs;
    startsElection();
    host.runs(10_000 * MS);
    assertThat(ranNs - fromNs).isBetween(1_200 * MS, 5_000 * MS);
  }

  @Test
  void givenAHostThatIsSlowAllTheTime_whenAnElectionWaits_thenLonger() {
    for (int i = 0; i < 100; i++) {
      host.standsStill(500 * MS);
      if (i == 50) {
        startsElection();
      }
    }
    assertThat(ranNs - 51 * 500 * MS).isBetween(4 * 1_200 * MS, 6 * 1_200 * MS);
  }

  /** Tasks that are due during a stall run right after it. */
  private static final class Clock implements SharedLog.Host {
    private record Timer(Runnable task, long atNs) {}

    private final Queue<Timer> timers = new PriorityQueue<>(Comparator.comparing(Timer::atNs));
    private long nowNs;

    void standsStill(long ns) {
      nowNs += ns;
      runs(0);
    }

    void runs(long ns) {
      long untilNs = nowNs + ns;
      while (!timers.isEmpty() && timers.peek().atNs() <= untilNs) {
        var next = timers.remove();
        nowNs = Math.max(nowNs, next.atNs());
        next.task().run();
      }
      nowNs = untilNs;
    }

    @Override
    public long nowNs() {
      return nowNs;
    }

    @Override
    public void execute(Runnable task) {
      task.run();
    }

    @Override
    public void schedule(Runnable task, long delayNs) {
      timers.add(new Timer(task, nowNs + delayNs));
    }

    @Override
    public void send(String to, byte[] message) {
      throw new AssertionError("nothing is sent here");
    }
  }
}
