package dev.muster.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** Masters that were started with different jobs, in virtual time. */
class DifferentTermsTest {
  private static final String JOB = "steps=1\nworkers=2";
  private static final String OTHER_JOB = "steps=1\nworkers=3";

  private record Task(long atNs, long number, Runnable work) {}

  private final PriorityQueue<Task> tasks =
      new PriorityQueue<>(Comparator.comparingLong(Task::atNs).thenComparingLong(Task::number));
  private final Map<String, Member> members = new HashMap<>();
  private final Map<String, String> failures = new HashMap<>();
  private long nowNs;
  private long scheduled;

  private final class Member implements SharedLog.Host, SharedLog.Listener {
    private final String name;
    private final RaftLog log;

    Member(String name, String terms) throws IOException {
      this.name = name;
      var records = new MemoryRecords(new MemoryRecords.Disk(), () -> false);
      var all = List.of("a", "b", "c");
      log = RaftLog.start(records, name, all, terms, 100, new Random(scheduled), this, this);
    }

    @Override
    public long nowNs() {
      return nowNs;
    }

    @Override
    public void execute(Runnable task) {
      schedule(task, 1);
    }

    @Override
    public void schedule(Runnable task, long delayNs) {
      Runnable unlessReplaced =
          () -> {
            if (members.get(name) == this) {
              task.run();
            }
          };
      tasks.add(new Task(nowNs + delayNs, scheduled++, unlessReplaced));
    }

    @Override
    public void send(String to, byte[] message) {
      if (members.containsKey(to)) {
        schedule(() -> members.get(to).log.received(message), 1_000_000);
      }
    }

    @Override
    public void leads(SharedLog.Term term) {}

    @Override
    public void follows(String leader) {}

    @Override
    public void failed(String reason) {
      failures.put(name, reason);
    }
  }

  private void start(String name, String terms) throws IOException {
    members.put(name, new Member(name, terms));
  }

  private void runSeconds(int seconds) {
    long endNs = nowNs + TimeUnit.SECONDS.toNanos(seconds);
    while (!tasks.isEmpty() && tasks.peek().atNs() <= endNs) {
      var task = tasks.poll();
      nowNs = Math.max(nowNs, task.atNs());
      task.work().run();
    }
  }

  @Test
  void givenNewRun_whenLateMasterHasAnotherJob_thenAllFailAndNameTheSetting() throws IOException {
    start("a", JOB);
    start("b", JOB);
    runSeconds(1);
    start("c", OTHER_JOB);
    runSeconds(10);
    assertThat(failures).containsOnlyKeys("a", "b", "c");
    assertThat(failures.values()).allMatch(reason -> reason.contains("differences=workers;"));
  }

  @Test
  void givenRunThatHasBegun_whenMasterReturnsWithAnotherJob_thenOnlyThatOneFails()
      throws IOException {
    for (var name : List.of("a", "b", "c")) {
      start(name, JOB);
    }
    runSeconds(5);
    start("c", OTHER_JOB);
    runSeconds(10);
    assertThat(failures).containsOnlyKeys("c");
    assertThat(failures.get("c")).contains("differences=workers;");
  }
}
