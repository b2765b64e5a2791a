package dev.muster.master.report;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What a job tells the world, in order, away from the core's thread: one thread of its own hands
 * everything to the outlets (files, beans). Of several waiting snapshots only the newest is
 * published. An outlet that fails is logged and never stops the job. Any thread may call.
 */
public final class RunReport {
  private static final Logger LOG = LoggerFactory.getLogger(RunReport.class);
  private static final long END_SECONDS = 30;

  private final Keeper keeper;
  private final List<Outlet> outlets;
  private final UnaryOperator<Result> completion;
  private final ExecutorService writer =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("report").factory());
  private final AtomicReference<Progress> newest = new AtomicReference<>();
  private final CompletableFuture<Result> result = new CompletableFuture<>();
  private boolean hasRecordFailed;

  /** The record of the run, which hears all before the outlets and completes what they get. */
  public interface Keeper {
    /** Reads what earlier masters have left. */
    void begin() throws IOException, InterruptedException;

    void event(Event event);

    Progress progress(Progress report, long nowEpochMillis);

    Result result(Result result);

    void close();
  }

  /** A place where reports go; called on one thread. */
  public interface Outlet extends AutoCloseable {
    void event(Event event) throws Exception;

    void progress(Progress progress) throws Exception;

    void result(Result result) throws Exception;
  }

  /**
   * @param completion adds to the result what only the files of the run tell, for example the audit
   *     of samples
   */
  public RunReport(Keeper keeper, List<Outlet> outlets, UnaryOperator<Result> completion) {
    this.keeper = keeper;
    this.outlets = new CopyOnWriteArrayList<>(outlets);
    this.completion = completion;
    writer.execute(() -> tellKeeper(Keeper::begin));
  }

  /** From now on it hears all, too. */
  public void add(Outlet outlet) {
    outlets.add(outlet);
  }

  public void observe(Observation observation) {
    var event = Event.of(System.currentTimeMillis(), observation);
    LOG.info("{}: {}", event.topic(), event.text());
    relay(event);
  }

  /** What the master that leads has observed. */
  public void relay(Event event) {
    writer.execute(() -> {
      tellKeeper(record -> record.event(event));
      toAll(outlet -> outlet.event(event));
    });
  }

  public void publish(Progress progress) {
    if (newest.getAndSet(progress) == null) {
      writer.execute(this::publishNewest);
    }
  }

  private void publishNewest() {
    var report = newest.getAndSet(null);
    long now = System.currentTimeMillis();
    var progress =
        recorded(
            () -> keeper.progress(report, now),
            report.recorded(now, report.recoveries(), report.standing()));
    toAll(outlet -> outlet.progress(progress));
  }

  /** The last report; {@link #result} completes once every outlet has it. */
  public void finish(Result outcome) {
    writer.execute(() -> {
      var counted = completion.apply(outcome);
      end(recorded(() -> keeper.result(counted), counted));
    });
  }

  /** The last report of the master that leads, complete as it is. */
  public void relay(Result complete) {
    writer.execute(() -> {
      tellKeeper(record -> record.result(complete));
      end(complete);
    });
  }

  private void end(Result complete) {
    toAll(outlet -> outlet.result(complete));
    result.complete(complete);
  }

  /** Never fails. */
  public CompletableFuture<Result> result() {
    return result;
  }

  /** Waits for what was reported before, then closes the outlets. */
  public void close() {
    writer.execute(() -> toAll(AutoCloseable::close));
    writer.execute(keeper::close);
    writer.shutdown();
    try {
      if (!writer.awaitTermination(END_SECONDS, TimeUnit.SECONDS)) {
        LOG.error("reports not written in time: limitSeconds={}", END_SECONDS);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void toAll(ThrowingConsumer<Outlet> action) {
    for (var outlet : outlets) {
      try {
        action.accept(outlet);
      } catch (Exception failed) {
        LOG.error(
            "cannot report: outlet={}; the job continues",
            outlet.getClass().getSimpleName(),
            failed);
      }
    }
  }

  /** A record that fails changes nothing else: the reports go on as the master has made them. */
  private <T> T recorded(Callable<T> step, T otherwise) {
    try {
      return step.call();
    } catch (Exception | Error failed) {
      if (!hasRecordFailed) {
        LOG.warn("the run's figures may be incomplete; the run continues", failed);
      }
      hasRecordFailed = true;
      return otherwise;
    }
  }

  private void tellKeeper(ThrowingConsumer<Keeper> action) {
    recorded(
        () -> {
          action.accept(keeper);
          return keeper;
        },
        keeper);
  }

  private interface ThrowingConsumer<T> {
    void accept(T receiver) throws Exception;
  }
}
