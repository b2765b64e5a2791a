package dev.muster.state.transfer;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.pattern.Patterns;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;

/**
 * One list of transfers as a stream: a block is taken only when an earlier block has arrived, a
 * transient failure is retried with growing pauses, and the first other failure ends all transfers.
 * One use.
 */
final class TransferStream {
  /** The pauses add up to about 8 s, which leaves a stop of 25 s time to try another holder. */
  static final int RETRIES = 5;

  private static final Duration PAUSE_MIN = Duration.ofMillis(250);
  private static final Duration PAUSE_MAX = Duration.ofSeconds(4);
  private static final double JITTER = 0.2;
  private static final long MEANWHILE_MS = 100;

  private final Executor threads;
  private final int parallelism;
  private final Set<Thread> running = new HashSet<>();
  private boolean over;

  TransferStream(Executor threads, int parallelism) {
    this.threads = threads;
    this.parallelism = parallelism;
  }

  /** Loads the classes that a stream needs. */
  void warmUp(ActorSystem<?> system) {
    firstFailure(List.of(() -> {}), system).toCompletableFuture().join();
  }

  /** See {@link TransferPool#run}. */
  void run(Iterable<Transfer> transfers, Runnable meanwhile) throws IOException {
    var outcome = StreamRuntime.start().thenCompose(system -> firstFailure(transfers, system));
    try {
      switch (await(outcome, meanwhile).orElse(null)) {
        case null -> {}
        case IOException e -> throw e;
        case RuntimeException e -> throw e;
        case Error e -> throw e;
        case Throwable e -> throw new IOException(e);
      }
    } finally {
      end();
    }
  }

  /** Failures travel as values, since Pekko would wrap some and end the process on others. */
  private CompletionStage<Optional<Throwable>> firstFailure(
      Iterable<Transfer> transfers, ActorSystem<?> system) {
    return Source.from(transfers)
        .mapAsyncUnordered(parallelism, transfer -> withRetries(transfer, system))
        .filter(Optional::isPresent)
        .map(Optional::orElseThrow)
        .runWith(Sink.headOption(), system);
  }

  private CompletionStage<Optional<Throwable>> withRetries(
      Transfer transfer, ActorSystem<?> system) {
    return Patterns.retry(
        () -> CompletableFuture.supplyAsync(() -> attempt(transfer), threads),
        (failure, _) -> failure != null && failure.orElse(null) instanceof TransientException,
        RETRIES,
        PAUSE_MIN,
        PAUSE_MAX,
        JITTER,
        system);
  }

  private Optional<Throwable> attempt(Transfer transfer) {
    if (!enter()) {
      return Optional.of(new InterruptedIOException("the transfer was cancelled"));
    }
    try {
      transfer.run();
      return Optional.empty();
    } catch (IOException | RuntimeException | Error e) {
      return Optional.of(e);
    } finally {
      leave();
    }
  }

  private static <T> T await(CompletableFuture<T> outcome, Runnable meanwhile) throws IOException {
    while (true) {
      try {
        return outcome.get(MEANWHILE_MS, TimeUnit.MILLISECONDS);
      } catch (TimeoutException stillRunning) {
        meanwhile.run();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while a state was being transferred");
      } catch (ExecutionException e) {
        throw new IOException("the stream of transfers has failed: reason=" + e.getCause(), e);
      }
    }
  }

  private synchronized boolean enter() {
    return !over && running.add(Thread.currentThread());
  }

  private synchronized void leave() {
    running.remove(Thread.currentThread());
    notifyAll();
  }

  /** A stream that ends does not wait for the work that it has handed to other threads. */
  private synchronized void end() {
    over = true;
    running.forEach(Thread::interrupt);
    boolean interrupted = false;
    while (!running.isEmpty()) {
      try {
        wait();
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
