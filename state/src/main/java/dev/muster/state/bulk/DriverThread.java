package dev.muster.state.bulk;

import io.aeron.driver.DefaultReceiveChannelEndpointSupplier;
import io.aeron.driver.DefaultSendChannelEndpointSupplier;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.UdpChannelTransport;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.IllegalBlockingModeException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The only thread of a media driver and its client. Aeron's own threads poll, which takes cores
 * from the ranks. This thread sleeps until a datagram arrives or a transfer wakes it, and it wakes
 * the transfers that wait for it. Thread-safe.
 */
final class DriverThread implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(DriverThread.class);

  /** During a transfer, the driver's timers repeat requests for lost datagrams. */
  private static final long BUSY_TICK_MS = 1;

  private static final long IDLE_TICK_MS = 1_000;
  private static final long IDLE_AFTER_NS = 500_000_000;

  /** A waiting transfer must also notice what happens on its TCP connection. */
  private static final long WAIT_NS = 2_000_000;

  /** A cycle moves at most 64 KiB per stream, which is too little to wake a thread for. */
  private static final int CYCLES_PER_SIGNAL = 8;

  private final Selector selector;
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final Set<Thread> waiting = ConcurrentHashMap.newKeySet();
  private final List<UdpChannelTransport> newEndpoints = new ArrayList<>();
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private volatile long signals;
  private volatile long usedNs = System.nanoTime();
  private volatile boolean closed;
  private boolean started;

  DriverThread() throws IOException {
    selector = Selector.open();
  }

  /** Makes the sockets of a driver that is not launched yet wake this thread. */
  MediaDriver.Context watchSockets(MediaDriver.Context context) {
    var senders =
        Objects.requireNonNullElseGet(
            context.sendChannelEndpointSupplier(), DefaultSendChannelEndpointSupplier::new);
    var receivers =
        Objects.requireNonNullElseGet(
            context.receiveChannelEndpointSupplier(), DefaultReceiveChannelEndpointSupplier::new);
    return context
        .sendChannelEndpointSupplier(
            (channel, status, driver) -> watched(senders.newInstance(channel, status, driver)))
        .receiveChannelEndpointSupplier((channel, dispatcher, status, driver) ->
            watched(receivers.newInstance(channel, dispatcher, status, driver)));
  }

  private <T extends UdpChannelTransport> T watched(T endpoint) {
    newEndpoints.add(endpoint);
    return endpoint;
  }

  /** Repeats a duty cycle, which returns how much work it did, until {@link #close}. */
  void start(IntSupplier dutyCycle) {
    Thread.ofPlatform().daemon().name("aeron-driver").start(() -> run(dutyCycle));
    started = true;
  }

  private void run(IntSupplier dutyCycle) {
    try {
      while (!closed) {
        for (var task = tasks.poll(); task != null; task = tasks.poll()) {
          task.run();
        }
        int cycles = 0;
        while (cycles < CYCLES_PER_SIGNAL && dutyCycle.getAsInt() > 0) {
          cycles++;
        }
        if (cycles > 0) {
          signals++;
          waiting.forEach(LockSupport::unpark);
        }
        if (cycles < CYCLES_PER_SIGNAL) {
          sleep();
        }
      }
    } catch (IOException e) {
      LOG.warn("Aeron's media driver has stopped", e);
    } finally {
      ended.complete(null);
    }
  }

  private void sleep() throws IOException {
    newEndpoints.removeIf(this::register);
    selector.select(
        _ -> {}, System.nanoTime() - usedNs < IDLE_AFTER_NS ? BUSY_TICK_MS : IDLE_TICK_MS);
  }

  /** Returns false while the driver has not opened the endpoint's socket. */
  private boolean register(UdpChannelTransport endpoint) {
    var socket = endpoint.receiveDatagramChannel();
    if (socket == null) {
      return false;
    }
    try {
      socket.register(selector, SelectionKey.OP_READ);
    } catch (ClosedChannelException | IllegalBlockingModeException e) {
      LOG.debug("the driver could not open a socket, or has closed it", e);
    }
    return true;
  }

  /**
   * Runs a call of the Aeron client on this thread and waits for it. The caller keeps its interrupt
   * status; Aeron would close the client, which all connections share, on an interrupt.
   */
  <T> T call(Supplier<T> call) {
    var result = CompletableFuture.supplyAsync(call, tasks::add);
    wake();
    try {
      CompletableFuture.anyOf(result, ended).join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof RuntimeException cause ? cause : e;
    }
    if (!result.isDone()) {
      throw new IllegalStateException("the media driver has stopped");
    }
    return result.join();
  }

  /** Tells the driver that a transfer has written to a stream or read from it. */
  void wake() {
    usedNs = System.nanoTime();
    selector.wakeup();
  }

  /** Returns a number that grows whenever the driver has done work. */
  long signals() {
    return signals;
  }

  /** Waits, for a few milliseconds at most, until {@link #signals} differs from {@code seen}. */
  void await(long seen) {
    waiting.add(Thread.currentThread());
    wake();
    if (signals == seen) {
      LockSupport.parkNanos(WAIT_NS);
    }
    waiting.remove(Thread.currentThread());
  }

  /** Returns when the last duty cycle has ended. */
  @Override
  public void close() {
    closed = true;
    selector.wakeup();
    if (started) {
      ended.join();
    }
    try {
      selector.close();
    } catch (IOException e) {
      LOG.debug("cannot close the media driver's selector", e);
    }
  }
}
