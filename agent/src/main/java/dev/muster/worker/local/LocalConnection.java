package dev.muster.worker.local;

import dev.muster.protocol.frame.FrameDecoder;
import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.frame.MalformedFrameException;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalCodec;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.CancelledKeyException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One worker's connection, which never blocks. It has one owner at a time: the server until the
 * hello, and then an actor. Only {@link #close} may be called by another thread.
 */
public final class LocalConnection {
  private static final Logger LOG = LoggerFactory.getLogger(LocalConnection.class);
  private static final int QUEUED_BYTES_MAX = 64 << 20;

  /** More than a socket's buffer holds, and few enough that the owner gets to its other work. */
  private static final int READS_PER_TURN = 256;

  private final SocketChannel channel;
  private final SelectionKey key;
  private final LocalCodec codec = new LocalCodec();
  private final FrameDecoder decoder = new FrameDecoder(LocalMessage.MAX_FRAME_BYTES);
  private final ByteBuffer buffer = ByteBuffer.allocate(16 * 1024);
  private final Queue<byte[]> received = new ArrayDeque<>();
  private final Queue<ByteBuffer> unsent = new ArrayDeque<>();
  private final AtomicReference<String> closedBecause = new AtomicReference<>();
  private volatile Runnable whenReady = () -> {};
  private long unsentBytes;

  LocalConnection(SocketChannel channel, Selector selector) throws IOException {
    this.channel = channel;
    channel.configureBlocking(false);
    this.key = channel.register(selector, SelectionKey.OP_READ, this);
  }

  /** After each {@link #serve}, the server's thread runs this once, when there is more to do. */
  public void whenReady(Runnable notification) {
    whenReady = notification;
  }

  void ready() {
    interest(0);
    whenReady.run();
  }

  /** Queues what the socket does not take at once. Returns false if the connection is closed. */
  public boolean send(ToWorker message) {
    if (unsentBytes >= QUEUED_BYTES_MAX) {
      close("does not read: queuedBytes=" + unsentBytes);
    }
    if (closedBecause.get() != null) {
      return false;
    }
    var frame = Frames.encode(codec.encode(message), LocalMessage.MAX_FRAME_BYTES);
    unsent.add(ByteBuffer.wrap(frame));
    unsentBytes += frame.length;
    flush();
    if (!unsent.isEmpty()) {
      listen();
    }
    return true;
  }

  /** A worker that has closed its end may have sent last words, so only reading ends here. */
  private void flush() {
    try {
      while (!unsent.isEmpty()) {
        channel.write(unsent.peek());
        if (unsent.peek().hasRemaining()) {
          return;
        }
        unsentBytes -= unsent.remove().limit();
      }
    } catch (IOException e) {
      LOG.debug("a worker no longer reads: cause={}", e.toString());
      unsent.clear();
      unsentBytes = 0;
    }
  }

  /** Sends what is queued, and hands over each message that has arrived. */
  public void serve(Consumer<FromWorker> listener) {
    flush();
    for (int reads = 0; ; reads++) {
      for (var message = decoded(); message != null; message = decoded()) {
        listener.accept(message);
      }
      if (reads == READS_PER_TURN || !read()) {
        break;
      }
    }
    listen();
  }

  /** Returns the first message if it has arrived, and leaves the others for {@link #serve}. */
  Optional<FromWorker> first() {
    while (received.isEmpty() && read()) {
      // until its frame is whole
    }
    var message = Optional.ofNullable(decoded());
    if (message.isEmpty()) {
      listen();
    }
    return message;
  }

  private boolean read() {
    try {
      int bytes = channel.read(buffer.clear());
      if (bytes < 0) {
        close("end of file");
      } else {
        received.addAll(decoder.feed(buffer.flip()));
      }
      return bytes > 0;
    } catch (MalformedFrameException e) {
      refuse(e.getMessage());
    } catch (IOException e) {
      close(String.valueOf(e.getMessage()));
    }
    return false;
  }

  private FromWorker decoded() {
    try {
      return received.isEmpty() ? null : codec.decodeFromWorker(received.remove());
    } catch (MalformedFrameException | IllegalArgumentException e) {
      refuse(e.getMessage());
      return null;
    }
  }

  private void listen() {
    interest(SelectionKey.OP_READ | (unsent.isEmpty() ? 0 : SelectionKey.OP_WRITE));
    key.selector().wakeup();
  }

  private void interest(int operations) {
    try {
      key.interestOps(operations);
    } catch (CancelledKeyException closed) {
      // its owner learns that from closedBecause
    }
  }

  /** Closes the connection of a worker that has broken the protocol, and logs why. */
  public void refuse(String reason) {
    LOG.warn("closing a worker's connection: reason={}", reason);
    received.clear();
    close(reason);
  }

  /** Returns the first reason for which it was closed; empty while it is open. */
  public Optional<String> closedBecause() {
    return Optional.ofNullable(closedBecause.get());
  }

  /** Does nothing if it is closed already. */
  public void close(String reason) {
    if (closedBecause.compareAndSet(null, reason)) {
      try {
        channel.close();
        key.selector().wakeup(); // which releases the descriptor
      } catch (IOException e) {
        LOG.debug("close failed", e);
      }
    }
  }
}
