package dev.muster.worker.actor;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.time.Duration;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class TimerThreadTest {
  @Test
  void dropsTasksOfTerminatedSystemAndRunsOthersOnItsThread() throws Exception {
    var config = ConfigFactory.parseResources("muster-agent.conf");
    var ended = LocalActors.startWithoutStreams("ended", config);
    var living = LocalActors.startWithoutStreams("living", config);
    try {
      ended.terminate();
      ended.getWhenTerminated().toCompletableFuture().join();
      var ran = new LinkedBlockingQueue<String>();
      var timers = new TimerThread("checks");

      timers.schedule(ended, Duration.ZERO, () -> ran.add("ended"));
      timers.schedule(living, Duration.ZERO, () -> ran.add(Thread.currentThread().getName()));

      assertThat(ran.poll(1, TimeUnit.MINUTES)).isEqualTo("checks");
    } finally {
      living.terminate();
    }
  }
}
