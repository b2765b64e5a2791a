package dev.muster.worker.actor;

import java.time.Duration;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * Runs recurring checks on the thread that waits for them. With Pekko's scheduler, each takes three
 * wake-ups instead of one: the timer, the dispatcher, and the timer again for the next delay.
 */
public final class TimerThread {
  private final ScheduledThreadPoolExecutor thread;

  /** The thread starts with the first task, and ends a minute after the last. */
  public TimerThread(String name) {
    thread = new ScheduledThreadPoolExecutor(1, Thread.ofPlatform().daemon().name(name).factory());
    thread.setKeepAliveTime(1, TimeUnit.MINUTES);
    thread.allowCoreThreadTimeOut(true);
  }

  /** Runs a task after the delay, unless the system has terminated by then. */
  public void schedule(ActorSystem<?> system, Duration delay, Runnable task) {
    thread.schedule(() -> run(system, task), delay.toNanos(), TimeUnit.NANOSECONDS);
  }

  private static void run(ActorSystem<?> system, Runnable task) {
    try {
      if (!system.whenTerminated().isCompleted()) {
        task.run();
      }
    } catch (RuntimeException | Error broken) {
      // Pekko logs what its threads throw, and ends the process on a fatal error.
      system
          .executionContext()
          .execute(() -> {
            throw broken;
          });
    }
  }
}
