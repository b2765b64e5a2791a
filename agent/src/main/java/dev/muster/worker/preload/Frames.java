package dev.muster.worker.preload;

import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** Texts in frames over a Unix socket ({@code muster_frames.py}). One thread reads, one writes. */
final class Frames implements AutoCloseable {
  private static final int BYTES_MAX = 1 << 24;

  private final SocketChannel channel;
  private final DataInputStream in;

  Frames(SocketChannel channel) {
    this.channel = channel;
    this.in = new DataInputStream(Channels.newInputStream(channel));
  }

  void send(List<String> texts) throws IOException {
    var body = String.join("\0", texts).getBytes(StandardCharsets.UTF_8);
    var frame = ByteBuffer.allocate(Integer.BYTES + body.length).putInt(body.length).put(body);
    frame.flip();
    while (frame.hasRemaining()) {
      channel.write(frame);
    }
  }

  /**
   * Waits for the next ones.
   *
   * @return empty at the end
   * @throws IOException it broke, or what comes is no frame
   */
  List<String> receive() throws IOException {
    int length;
    try {
      length = in.readInt();
    } catch (EOFException end) {
      return List.of();
    }
    if (length <= 0 || length > BYTES_MAX) {
      throw new IOException("no frame: length=" + length);
    }
    var body = new byte[length];
    in.readFully(body);
    return List.of(new String(body, StandardCharsets.UTF_8).split("\0", -1));
  }

  @Override
  public void close() {
    try {
      channel.close();
    } catch (IOException e) {
      // harmless: the channel is no longer read
    }
  }
}
