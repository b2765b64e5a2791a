package dev.muster.worker.actor;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.time.Duration;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.event.Logging;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("gate")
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

  @Test
  void logsWhatItsTaskThrows() throws Exception {
    var config = ConfigFactory.parseResources("muster-agent.conf");
    var system = LocalActors.startWithoutStreams("logging", config);
    try {
      var logged = new LinkedBlockingQueue<Throwable>();
      Behavior<Logging.Error> listener =
          Behaviors.receiveMessage(error -> {
            logged.add(error.cause());
            return Behaviors.same();
          });
      var actor = Adapter.toClassic(system.systemActorOf(listener, "errors", Props.empty()));
      system.classicSystem().eventStream().subscribe(actor, Logging.Error.class);
      var thrown = new IllegalStateException("thrown by a test");
      Runnable task =
          () -> {
            throw thrown;
          };

      new TimerThread("checks").schedule(system, Duration.ZERO, task);

      assertThat(logged.poll(1, TimeUnit.MINUTES)).isSameAs(thrown);
    } finally {
      system.terminate();
    }
  }
}
