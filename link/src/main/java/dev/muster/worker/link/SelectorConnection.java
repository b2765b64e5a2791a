package dev.muster.worker.link;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import java.security.cert.Certificate;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.SharedKillSwitch;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.util.ByteString;

/**
 * One connection of a {@link SelectorListener}. A worker thread borrows it for each step of its TLS
 * handshake. If that shows another master, it moves to the thread of the masters' connections.
 */
final class SelectorConnection implements FrameSink {
  private final SelectorListener listener;
  private final SocketChannel channel;
  private final Executor worker;
  private final FrameQueue frames;
  private final SharedKillSwitch cut = KillSwitches.shared("link");
  private volatile SelectorLoop loop;
  private boolean writeDue; // guarded by this

  // These belong to the selector's thread.
  private SelectionKey key;
  private boolean lent;
  private boolean again;

  // These belong to the thread that has the connection.
  private Link link;
  private LinkSocket socket;
  private Consumer<Certificate> certified; // null once the first bytes have come
  private Predicate<ByteBuffer> diverted;
  private boolean inputEnded;
  private boolean outputEnded;

  SelectorConnection(
      SelectorListener listener,
      SocketChannel channel,
      SelectorLoop loop,
      Executor worker,
      LinkLimits limits)
      throws IOException {
    this.listener = listener;
    this.channel = channel;
    this.loop = loop;
    this.key = loop.register(channel, () -> advance(true)).interestOps(SelectionKey.OP_READ);
    this.worker = worker;
    this.frames = new FrameQueue(limits);
  }

  /**
   * Gives the connection its link.
   *
   * @param engine null: no TLS
   * @param onCertificate told, before the first bytes, which certificate the peer has shown
   * @param takes returns whether it takes decrypted bytes in place of the link
   */
  void serve(
      Link served,
      Supplier<SSLEngine> engine,
      Consumer<Certificate> onCertificate,
      Predicate<ByteBuffer> takes) {
    link = served;
    socket = new LinkSocket(channel, engine);
    certified = onCertificate;
    diverted = takes;
  }

  /** Reads, if asked to, and writes. Called on the selector's thread. */
  private void advance(boolean read) {
    if (lent || !key.isValid()) {
      again = true;
    } else if (isEstablished()) {
      exchange(read);
      watch();
    } else if (skipsHandshake()) {
      close();
    } else {
      lent = true;
      again = false;
      key.interestOps(0);
      worker.execute(() -> {
        try {
          if (!skipsHandshake()) {
            exchange(true);
          }
        } finally {
          onLoop(this::returned);
        }
      });
    }
  }

  private boolean isEstablished() {
    return !socket.isEncrypted() || link.proved() || link.isRelayed();
  }

  /** Handshakes for peers that have given up waiting would make those behind them give up too. */
  private boolean skipsHandshake() {
    try {
      if (!socket.awaitsHandshake() || !frames.isCompleted() && !socket.isAbandoned(link::heard)) {
        return false;
      }
      ended(null);
    } catch (IOException lost) {
      ended(lost);
    }
    return true;
  }

  private void ended(Exception cause) {
    inputEnded = true;
    outputEnded = true;
    link.onEnd(cause);
  }

  private void onLoop(Runnable task) {
    var asked = loop;
    asked.execute(() -> {
      if (loop == asked) {
        task.run();
      } else {
        onLoop(task);
      }
    });
  }

  private void moveToMasters() {
    try {
      var masters = listener.loopOfMaster(channel.socket().getInetAddress());
      key.cancel();
      key = masters.register(channel, () -> advance(true));
      loop = masters;
      onLoop(() -> advance(false));
    } catch (IOException lost) {
      ended(lost);
      close();
    }
  }

  private void returned() {
    lent = false;
    if (link.ofMaster() && isEstablished() && key.isValid()) {
      moveToMasters();
      return;
    }
    watch();
    if (again) {
      advance(false);
    }
  }

  private void watch() {
    if (inputEnded && outputEnded) {
      close();
    } else if (key.isValid()) {
      key.interestOps(
          (inputEnded ? 0 : SelectionKey.OP_READ)
              | (socket.hasUnsent() ? SelectionKey.OP_WRITE : 0));
    }
  }

  private void exchange(boolean read) {
    try {
      // What the link answers at once needs no task of its own. What has one waits for its turn.
      boolean waits = writeDue(true) && read && !lent;
      if (read && !inputEnded) {
        read();
      }
      if (!waits) {
        writeDue(false);
        outputEnded = outputEnded || frames.writeTo(socket);
      }
    } catch (IOException | RuntimeException lost) {
      ended(lost);
    }
  }

  private void read() throws IOException {
    try {
      if (!socket.read(link::heard, this::received)) {
        inputEnded = true;
        link.onEnd(null);
      }
    } catch (SSLException refused) {
      link.onEnd(refused);
    }
  }

  private void received(ByteBuffer plain) {
    if (certified != null) {
      socket.peer().ifPresent(certified);
      certified = null;
    }
    if (!diverted.test(plain)) {
      link.onBytes(plain);
    }
  }

  /** Returns the former value. */
  private synchronized boolean writeDue(boolean due) {
    boolean former = writeDue;
    writeDue = due;
    return former;
  }

  private synchronized void requestWrite() {
    if (!writeDue) {
      writeDue = true;
      onLoop(() -> advance(false));
    }
  }

  @Override
  public boolean offer(byte[] frame) {
    boolean taken = frames.offer(frame);
    requestWrite();
    return taken;
  }

  @Override
  public String full() {
    return frames.toString();
  }

  /** Input is still read, for a socket that closes with unread bytes may lose its last frames. */
  @Override
  public void complete() {
    if (frames.complete()) {
      requestWrite();
      listener.schedule(LINGER, this::abort);
    }
  }

  @Override
  public void abort() {
    onLoop(this::close);
  }

  /** Returns a flow that passes everything on, and ends with the connection. */
  Flow<ByteString, ByteString, NotUsed> cut() {
    return Flow.<ByteString>create().via(cut.flow());
  }

  private void close() {
    try {
      channel.close();
    } catch (IOException broken) {
      // Nothing more is sent on it either way.
    }
    cut.shutdown();
    listener.closed(this);
  }
}
