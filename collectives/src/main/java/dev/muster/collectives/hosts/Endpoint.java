package dev.muster.collectives.hosts;

import dev.muster.collectives.line.PeerSocket;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import javax.net.ssl.SSLContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Where a process accepts connections of ranks of other hosts, for all its groups and generations.
 * A connection that has proved itself waits here until the rank it is meant for asks for it. Any
 * thread.
 */
public final class Endpoint implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(Endpoint.class);
  private static final int HANDSHAKE_MS = 5_000;
  private static final int ENCRYPTED_MS =
      20_000; // a new JVM on a busy host takes seconds for the first

  /** The first takes 0.3 s, the fourth a sixth of it. */
  private static final int REHEARSALS = 4;

  private static final int WAITING_MAX = 4_096;

  private final String run;
  private final Handshake handshake;
  private final ServerSocketChannel server;
  private final InetSocketAddress address;
  private final SSLContext tls;
  private final Map<Hello, PeerSocket> waiting = new ConcurrentHashMap<>();
  private volatile boolean closed;

  /**
   * @param bind an address that peers can reach; port 0 for any
   * @param run name of the run, equal on all hosts
   * @param key secret of the run, 16 bytes at least
   */
  public Endpoint(InetSocketAddress bind, String run, byte[] key) throws IOException {
    this(bind, run, key, null);
  }

  /**
   * Whose connections are encrypted.
   *
   * @param tls with the certificate of this process; null: they are not
   */
  public Endpoint(InetSocketAddress bind, String run, byte[] key, SSLContext tls)
      throws IOException {
    this.run = run;
    this.tls = tls;
    this.handshake = new Handshake(key, tls == null ? HANDSHAKE_MS : ENCRYPTED_MS);
    this.server = ServerSocketChannel.open();
    try {
      this.address = (InetSocketAddress) server.bind(bind).getLocalAddress();
    } catch (IOException e) {
      server.close();
      throw new IOException("cannot listen for ranks: address=" + bind + " error=" + e, e);
    }
    Thread.ofPlatform().daemon().name("ranks-" + address.getPort()).start(this::accept);
    if (tls != null) {
      Thread.ofPlatform().daemon().name("ranks-warm-up").start(this::rehearse);
    }
  }

  /** Connects to itself: no group need wait until this JVM has learnt TLS. */
  private void rehearse() {
    for (int i = 0; i < REHEARSALS && !closed; i++) {
      var hello = new Hello(run, "", i, 0, 0, Hello.Kind.DATA);
      try (var line = connect(address, hello)) {
        LOG.debug("warmed up: address={} open={}", address, line.isOpen());
      } catch (IOException | RuntimeException e) {
        LOG.warn("cannot reach myself: address={} cause={}", address, e.toString());
      }
      take(hello).ifPresent(Endpoint::closeQuietly);
    }
  }

  boolean encrypted() {
    return tls != null;
  }

  public InetSocketAddress address() {
    return address;
  }

  String run() {
    return run;
  }

  private void accept() {
    try {
      while (!closed) {
        var channel = server.accept();
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true); // each answer is waited for
        Thread.ofVirtual().name("hello").start(() -> greet(channel));
      }
    } catch (IOException e) {
      if (!closed) {
        LOG.error("no more ranks of other hosts: address={}; restart this process", address, e);
      }
    }
  }

  private void greet(SocketChannel channel) {
    var line = PeerSocket.server(channel, tls);
    var peer = channel.socket().getRemoteSocketAddress();
    try {
      var hello = handshake.server(line);
      if (!hello.run().equals(run) || closed || waiting.size() >= WAITING_MAX) {
        throw new IOException(
            "not expected: expectedRun=%s run=%s waiting=%d"
                .formatted(run, hello.run(), waiting.size()));
      }
      closeQuietly(waiting.put(hello, line));
    } catch (IOException | RuntimeException e) {
      LOG.warn("connection refused: peer={} reason={}", peer, e.toString());
      closeQuietly(channel);
    }
  }

  /** A connection that has come, blocking; empty: not yet. */
  Optional<PeerSocket> take(Hello hello) {
    return Optional.ofNullable(waiting.remove(hello));
  }

  /** Opens a connection, blocking; throws also when nobody listens yet. */
  PeerSocket connect(InetSocketAddress to, Hello hello) throws IOException {
    var channel = SocketChannel.open();
    try {
      channel.socket().connect(to, HANDSHAKE_MS);
      channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
      var line = PeerSocket.client(channel, tls);
      handshake.client(line, hello);
      return line;
    } catch (IOException | RuntimeException e) {
      closeQuietly(channel);
      throw e;
    }
  }

  /** Of a rank that has left: nobody will ask for these. */
  void forget(String group, long generation, int rank) {
    for (var hello : waiting.keySet()) {
      boolean same = hello.group().equals(group) && hello.generation() <= generation;
      if (same && hello.to() == rank) {
        closeQuietly(waiting.remove(hello));
      }
    }
  }

  @Override
  public void close() {
    closed = true;
    closeQuietly(server);
    waiting.values().forEach(Endpoint::closeQuietly);
  }

  static void closeQuietly(AutoCloseable closeable) {
    try {
      if (closeable != null) {
        closeable.close();
      }
    } catch (Exception e) {
      LOG.debug("already gone", e);
    }
  }
}
