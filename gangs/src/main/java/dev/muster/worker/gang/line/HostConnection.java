package dev.muster.worker.gang.line;

import dev.muster.protocol.RunId;
import dev.muster.protocol.frame.FrameDecoder;
import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.frame.MalformedFrameException;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.HandshakeException;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/**
 * A connection between the process of islands and that of a host. Its end is how each learns of the
 * other's death. Any thread may send, which never waits; one reads.
 */
public final class HostConnection implements AutoCloseable {
  private static final RunId RUN = new RunId("gangs");

  private final SocketChannel channel;
  private final FrameDecoder decoder = new FrameDecoder(Handshake.MAX_BYTES);
  private final ByteBuffer in = ByteBuffer.allocate(64 << 10).flip();
  private final BlockingQueue<byte[]> queue = new LinkedBlockingQueue<>();
  private final Thread writer;

  private HostConnection(SocketChannel channel, Handshake handshake) throws IOException {
    this.channel = channel;
    try {
      prove(handshake);
    } catch (IOException e) {
      end();
      throw e;
    }
    writer = Thread.ofPlatform().daemon().name("gang-line").start(this::sendQueued);
  }

  /** The end of a host; returns when both have proved the secret. */
  public static HostConnection connect(Path socket, Secret secret) throws IOException {
    var channel = SocketChannel.open(UnixDomainSocketAddress.of(socket));
    return new HostConnection(channel, new Handshake.Client(RUN, secret.bytes(), Secret.nonce()));
  }

  /** The other end. */
  public static HostConnection accept(SocketChannel channel, Secret secret) throws IOException {
    return new HostConnection(channel, new Handshake.Server(RUN, secret.bytes(), Secret.nonce()));
  }

  private void prove(Handshake handshake) throws IOException {
    var first = handshake.start();
    if (first.isPresent()) {
      write(first.get());
    }
    try {
      for (boolean done = false; !done; ) {
        var frame = frame().orElseThrow(() -> new IOException("closed before it proved a secret"));
        var step = handshake.onFrame(frame);
        if (step.reply().isPresent()) {
          write(step.reply().get());
        }
        done = step.done();
      }
    } catch (HandshakeException e) {
      throw new IOException(e.getMessage(), e);
    }
    decoder.maxBytes(Frames.MAX_BYTES);
  }

  private void write(byte[] payload) throws IOException {
    writeAll(ByteBuffer.wrap(Frames.encode(payload)));
  }

  private void writeAll(ByteBuffer bytes) throws IOException {
    while (bytes.hasRemaining()) {
      channel.write(bytes);
    }
  }

  /** Empty at the end of the stream. */
  private Optional<byte[]> frame() throws IOException {
    try {
      while (true) {
        var frame = decoder.next(in);
        if (frame.isPresent()) {
          return frame;
        }
        int bytes = channel.read(in.clear());
        in.flip();
        if (bytes < 0) {
          return Optional.empty();
        }
      }
    } catch (MalformedFrameException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /**
   * The next message; empty when the other end is gone.
   *
   * @throws IOException the connection broke, or what came is no message
   */
  public Optional<Object> receive() throws IOException {
    var frame = frame();
    try {
      return frame.isEmpty()
          ? Optional.empty()
          : Optional.of(HostConnectionMessage.CODEC.decode(frame.get()));
    } catch (MalformedFrameException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /**
   * Returns the frame of a message.
   *
   * @throws IllegalArgumentException the message is too large
   */
  public static byte[] encode(Object message) {
    return Frames.encode(HostConnectionMessage.CODEC.encode(message));
  }

  /** Sends behind all that was sent before; lost when the other end is gone. */
  public void send(Object message) {
    queue.add(encode(message));
  }

  private void sendQueued() {
    var frames = new ArrayList<byte[]>();
    try {
      while (true) {
        frames.add(queue.take());
        queue.drainTo(frames);
        var bytes = ByteBuffer.allocate(frames.stream().mapToInt(frame -> frame.length).sum());
        frames.forEach(bytes::put);
        frames.clear();
        writeAll(bytes.flip());
      }
    } catch (IOException | InterruptedException e) {
      // the reading thread sees the connection end, too
    } finally {
      end();
    }
  }

  /** Closes the channel, so that no reader waits for messages that will never be sent. */
  private void end() {
    try {
      channel.close();
    } catch (IOException e) {
      // it is closed all the same
    }
  }

  @Override
  public void close() {
    end();
    writer.interrupt();
  }
}
