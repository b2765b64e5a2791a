package dev.muster.worker.link;

import dev.muster.protocol.tls.Tls;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.net.StandardSocketOptions;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * A connection to a master. A process has only a few, so each has a thread of its own, which wakes
 * once for a heartbeat and once for its answer.
 */
final class OutgoingConnection implements FrameSink {
  private static final int CONNECT_TIMEOUT_MS = 2_000;
  private static final int WAITS_PER_SILENCE = 5;

  private final InetSocketAddress target;
  private final SSLContext tls; // null: no TLS
  private final Duration silence;
  private final FrameQueue frames;
  private volatile Selector selector; // null until the socket is connected
  private volatile Long closesAtNs; // null while the link is open

  // Only the connection's thread uses these fields.
  private Link link;
  private Runnable onHeard;
  private LinkSocket socket;
  private boolean isHeard; // since the last wait
  private boolean inputEnded;

  /**
   * Does not connect yet.
   *
   * @param silence the link ends when nothing has arrived for this long
   */
  OutgoingConnection(
      InetSocketAddress target, SSLContext tls, LinkLimits limits, Duration silence) {
    this.target = target;
    this.tls = tls;
    this.silence = silence;
    this.frames = new FrameQueue(limits);
  }

  /**
   * Connects in the background. A failure ends the link.
   *
   * @param heard run when any bytes arrive
   */
  void open(ActorSystem<?> system, Link served, Runnable heard) {
    link = served;
    onHeard = heard;
    link.beginHandshake();
    Thread.ofPlatform()
        .daemon()
        .name("link-out")
        .uncaughtExceptionHandler((_, broken) -> rethrow(system, broken))
        .start(this::run);
  }

  /** Pekko logs what its threads throw, and ends the process on a fatal error. */
  private static void rethrow(ActorSystem<?> system, Throwable broken) {
    if (broken instanceof Error error) {
      system
          .executionContext()
          .execute(() -> {
            throw error;
          });
    } else { // A system that is terminating refuses the timer for the next attempt.
      system.log().debug("cannot report the end of a link", broken);
    }
  }

  private void run() {
    try (var channel = SocketChannel.open();
        var opened = Selector.open()) {
      channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
      channel.socket().connect(target, CONNECT_TIMEOUT_MS);
      socket = new LinkSocket(channel, tls == null ? null : () -> Tls.client(tls));
      selector = opened;
      serve(channel.configureBlocking(false).register(opened, 0));
    } catch (IOException | RuntimeException lost) {
      link.onEnd(lost);
    }
  }

  private void serve(SelectionKey key) throws IOException {
    long silentNs = 0;
    for (boolean outputEnded = false; closesAtNs == null || closesAtNs - System.nanoTime() > 0; ) {
      outputEnded = outputEnded || frames.writeTo(socket);
      if (inputEnded && outputEnded) {
        return;
      }
      key.interestOps(
          (inputEnded ? 0 : SelectionKey.OP_READ)
              | (socket.hasUnsent() ? SelectionKey.OP_WRITE : 0));
      long fromNs = System.nanoTime();
      long waitNs = Math.min(silence.toNanos() - silentNs, silence.toNanos() / WAITS_PER_SILENCE);
      boolean ready = await(closesAtNs == null ? fromNs + waitNs : closesAtNs);
      // A pause of this process is no silence of the master, which may have been paused with it.
      silentNs += Math.min(System.nanoTime() - fromNs, 2 * waitNs);
      boolean overdue = silentNs >= silence.toNanos();
      if ((ready || overdue) && read()) {
        silentNs = 0;
      } else if (overdue) {
        throw new SocketTimeoutException("nothing received: limitMs=" + silence.toMillis());
      }
    }
  }

  private boolean await(long untilNs) throws IOException {
    long leftMs = TimeUnit.NANOSECONDS.toMillis(untilNs - System.nanoTime());
    return selector.select(_ -> {}, Math.max(0, leftMs) + 1) > 0;
  }

  /** Returns whether any bytes have arrived. */
  private boolean read() throws IOException {
    isHeard = false;
    try {
      if (!inputEnded && !socket.read(this::heard, link::onBytes)) {
        inputEnded = true;
        link.onEnd(null);
      }
    } catch (SSLException refused) {
      link.onEnd(refused); // The next write tells the peer why.
    }
    return isHeard;
  }

  private void heard() {
    isHeard = true;
    onHeard.run();
  }

  private void wake() {
    if (selector != null) {
      selector.wakeup();
    }
  }

  @Override
  public boolean offer(byte[] frame) {
    boolean taken = frames.offer(frame);
    wake();
    return taken;
  }

  @Override
  public String full() {
    return frames.toString();
  }

  @Override
  public synchronized void complete() {
    if (frames.complete()) {
      closesAtNs = System.nanoTime() + (selector == null ? 0 : LINGER.toNanos());
      wake();
    }
  }

  @Override
  public synchronized void abort() {
    frames.complete();
    closesAtNs = System.nanoTime();
    wake();
  }
}
