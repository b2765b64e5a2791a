package dev.muster.collectives.line;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import javax.net.ssl.SSLContext;

/**
 * A TCP connection whose bytes travel as they are, or in TLS 1.3 with certificates of both ends.
 * Waits or not, as its socket does; without waiting, 0 bytes moved means: select {@link #interest},
 * try again.
 *
 * <p>One thread reads and one writes at a time; the first to do either alone, for it proves the
 * ends to each other.
 */
public final class PeerSocket implements ByteChannel {
  private final SocketChannel channel;
  private final TlsEngine cipher; // null: as they are
  private volatile long readUntilNs; // 0: for ever

  private PeerSocket(SocketChannel channel, TlsEngine cipher) {
    this.channel = channel;
    this.cipher = cipher;
  }

  /**
   * The end that connects.
   *
   * @param tls null: bytes travel as they are
   */
  public static PeerSocket client(SocketChannel channel, SSLContext tls) {
    return of(channel, tls, true);
  }

  /** The end that listens. */
  public static PeerSocket server(SocketChannel channel, SSLContext tls) {
    return of(channel, tls, false);
  }

  private static PeerSocket of(SocketChannel channel, SSLContext tls, boolean client) {
    return new PeerSocket(channel, tls == null ? null : new TlsEngine(tls, client));
  }

  /** To register, to set options, to ask for addresses; not to read or write. */
  public SocketChannel socket() {
    return channel;
  }

  /**
   * On a socket that waits: from now on reads fail once all of them together have taken that long.
   *
   * @param limitMs 0: no limit any more
   */
  public void limitReads(long limitMs) {
    readUntilNs = limitMs == 0 ? 0 : System.nanoTime() + limitMs * 1_000_000;
  }

  @Override
  public int read(ByteBuffer into) throws IOException {
    return cipher == null ? receive(into) : cipher.read(into, this::receive, this::send);
  }

  private int receive(ByteBuffer into) throws IOException {
    long untilNs = readUntilNs;
    if (untilNs == 0 || !channel.isBlocking()) {
      return channel.read(into);
    }
    long leftMs = (untilNs - System.nanoTime()) / 1_000_000;
    if (leftMs <= 0) {
      throw new SocketTimeoutException("the other end takes too long");
    }
    channel.socket().setSoTimeout((int) Math.min(Integer.MAX_VALUE, leftMs));
    var bytes = new byte[into.remaining()];
    int count = channel.socket().getInputStream().read(bytes); // unlike the channel it has a limit
    if (count > 0) {
      into.put(bytes, 0, count);
    }
    return count;
  }

  private int send(ByteBuffer bytes) throws IOException {
    return channel.write(bytes);
  }

  @Override
  public int write(ByteBuffer bytes) throws IOException {
    return (int) write(new ByteBuffer[] {bytes});
  }

  /**
   * Takes bytes of several buffers, in order.
   *
   * @return how many were taken; they have left once nothing is {@link #pending}
   */
  public long write(ByteBuffer[] bytes) throws IOException {
    return cipher == null ? channel.write(bytes) : cipher.write(bytes, this::receive, this::send);
  }

  /** Whether bytes that were taken wait for another write, if only of nothing. */
  public boolean pending() {
    return cipher != null && cipher.pending();
  }

  /** What to select for: what the caller waits for, and what the encryption does. */
  public int interest(int operations) {
    if (cipher == null || operations == 0) {
      return operations;
    }
    int own = cipher.pending() ? SelectionKey.OP_WRITE : 0;
    return cipher.proved() ? operations | own : own == 0 ? SelectionKey.OP_READ : own;
  }

  /** The other end reads what was written, then the end. */
  public void shutdownOutput() throws IOException {
    if (cipher != null) {
      cipher.end(this::send);
    }
    channel.shutdownOutput();
  }

  @Override
  public boolean isOpen() {
    return channel.isOpen();
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
