package dev.muster.worker.actor;

import com.typesafe.config.Config;
import java.io.Closeable;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.apache.pekko.actor.AbstractScheduler;
import org.apache.pekko.actor.Cancellable;
import org.apache.pekko.actor.Scheduler;
import org.apache.pekko.event.LoggingAdapter;
import scala.concurrent.ExecutionContext;
import scala.concurrent.duration.FiniteDuration;

/**
 * Pekko's timers on a thread that sleeps until the next one is due. Pekko's own scheduler wakes a
 * hundred times a second, and a coarser tick would delay recoveries. Named in muster-agent.conf.
 */
final class TicklessScheduler extends AbstractScheduler implements Closeable {
  private static final double HERTZ = 1000;

  private enum State {
    ARMED,
    DONE,
    CANCELLED
  }

  private final ScheduledThreadPoolExecutor clock;
  private final Set<Timer> runOnClose = ConcurrentHashMap.newKeySet();

  TicklessScheduler(Config config, LoggingAdapter log, ThreadFactory threads) {
    clock = new ScheduledThreadPoolExecutor(1, threads);
    clock.setRemoveOnCancelPolicy(true);
  }

  @Override
  public Cancellable scheduleOnce(FiniteDuration delay, Runnable task, ExecutionContext executor) {
    return new Timer(task, executor, false)
        .arm(timer -> clock.schedule(timer, delay.toNanos(), TimeUnit.NANOSECONDS));
  }

  @Override
  public Cancellable schedule(
      FiniteDuration delay, FiniteDuration interval, Runnable task, ExecutionContext executor) {
    long everyNs = Math.max(1, interval.toNanos());
    return new Timer(task, executor, true)
        .arm(timer ->
            clock.scheduleAtFixedRate(timer, delay.toNanos(), everyNs, TimeUnit.NANOSECONDS));
  }

  @Override
  public double maxFrequency() {
    return HERTZ;
  }

  /** Pekko ends its dispatchers' threads by a timer, which therefore runs at once. */
  @Override
  public void close() {
    clock.shutdownNow();
    runOnClose.forEach(Timer::run);
  }

  private final class Timer implements Cancellable, Runnable {
    private final Runnable task;
    private final ExecutionContext executor;
    private final boolean repeats;
    private final AtomicReference<State> state = new AtomicReference<>(State.ARMED);
    private volatile Future<?> queued;

    Timer(Runnable task, ExecutionContext executor, boolean repeats) {
      this.task = task;
      this.executor = executor;
      this.repeats = repeats;
    }

    Timer arm(Function<Timer, Future<?>> enqueue) {
      if (task instanceof Scheduler.TaskRunOnClose) {
        runOnClose.add(this);
      }
      try {
        queued = enqueue.apply(this);
      } catch (RejectedExecutionException closed) {
        throw new IllegalStateException("cannot enqueue after timer shutdown", closed);
      }
      return this;
    }

    @Override
    public void run() {
      runOnClose.remove(this);
      if (state.compareAndSet(State.ARMED, repeats ? State.ARMED : State.DONE)) {
        executor.execute(task);
      }
    }

    @Override
    public boolean cancel() {
      runOnClose.remove(this);
      queued.cancel(false);
      return state.compareAndSet(State.ARMED, State.CANCELLED);
    }

    @Override
    public boolean isCancelled() {
      return state.get() == State.CANCELLED;
    }
  }
}
