package dev.muster.worker.actor;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import com.typesafe.config.ConfigFactory;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.pekko.actor.Scheduler;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import scala.concurrent.ExecutionContext;

@Timeout(60)
@Tag("slow")
@Tag("gate")
class TicklessSchedulerTest {
  private static final Duration SOON = Duration.ofMillis(1);
  private static final Duration NEVER = Duration.ofDays(1);
  private static final ExecutionContext AT_ONCE = ExecutionContext.fromExecutor(Runnable::run);

  private final TicklessScheduler scheduler = new TicklessScheduler(null, null, Thread::new);
  private final Semaphore runs = new Semaphore(0);

  @AfterEach
  void close() {
    scheduler.close();
  }

  @Test
  void givenDistantTimer_whenAnEarlierOneIsArmed_thenThatRunsAndOnlyTheOtherCanBeCancelled()
      throws InterruptedException {
    var distant = scheduler.scheduleOnce(NEVER, runs::release, AT_ONCE);
    var early = scheduler.scheduleOnce(SOON, runs::release, AT_ONCE);
    runs.acquire();
    assertThat(early.cancel()).isFalse();
    assertThat(distant.cancel()).isTrue();
    assertThat(distant.isCancelled()).isTrue();
    assertThat(runs.availablePermits()).isZero();
  }

  @Test
  void givenRepeatingTimers_whenTheyHaveRun_thenTheyRunAgainUntilCancelled()
      throws InterruptedException {
    var atRate = scheduler.scheduleAtFixedRate(SOON, SOON, runs::release, AT_ONCE);
    runs.acquire(3);
    assertThat(atRate.cancel()).isTrue();
    var delayed = new Semaphore(0);
    var withDelay = scheduler.scheduleWithFixedDelay(SOON, SOON, delayed::release, AT_ONCE);
    delayed.acquire(3);
    assertThat(withDelay.cancel()).isTrue();
  }

  @Test
  void givenOpenTimers_whenItCloses_thenOnlyThoseThatAskForItRun() {
    var ordinary = new AtomicInteger();
    scheduler.scheduleOnce(NEVER, ordinary::incrementAndGet, AT_ONCE);
    scheduler.scheduleOnce(NEVER, (Scheduler.TaskRunOnClose) runs::release, AT_ONCE);
    scheduler.close();
    assertThat(ordinary).hasValue(0);
    assertThat(runs.availablePermits()).isOne();
    assertThatIllegalStateException()
        .isThrownBy(() -> scheduler.scheduleOnce(SOON, runs::release, AT_ONCE));
  }

  @Test
  void givenActorSystemOfAnAgent_whenItStarts_thenItHasThisScheduler() {
    var system = LocalActors.start("timers", ConfigFactory.parseResources("muster-agent.conf"));
    assertThat(system.classicSystem().scheduler()).isInstanceOf(TicklessScheduler.class);
    system.terminate();
    system.getWhenTerminated().toCompletableFuture().join();
  }
}
