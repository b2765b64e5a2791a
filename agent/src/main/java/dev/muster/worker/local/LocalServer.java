package dev.muster.worker.local;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Listens on a Unix socket of mode 0600 for the workers of one agent. Its one thread waits for all
 * connections, reads the hello of each, and from then on only wakes the connection's owner. A
 * connection whose first message is not a hello that the {@link Door} lets in is closed.
 */
public final class LocalServer implements AutoCloseable {
  /** sun_path of sockaddr_un holds 108 bytes, the last is 0. */
  public static final int MAX_PATH_BYTES = 107;

  private static final Logger LOG = LoggerFactory.getLogger(LocalServer.class);

  /** Decides who may connect. Called by the server's thread; must not block. */
  public interface Door {
    /**
     * Gives the connection to its owner, which serves it from now on.
     *
     * @throws RefusedException wrong token or worker; closes the connection
     */
    void admit(WorkerId worker, FromWorker.Hello hello, LocalConnection connection)
        throws RefusedException;
  }

  /** A hello that is not let in. */
  public static final class RefusedException extends Exception {
    public RefusedException(String reason) {
      super(reason, null, false, false);
    }
  }

  private final Path path;
  private final Door door;
  private final Selector selector = Selector.open();
  private volatile ServerSocketChannel socket;
  private volatile boolean closed;

  /**
   * @throws IOException the path is too long for a socket, in use, or its folder is missing; the
   *     message says which
   */
  public LocalServer(Path path, Door door) throws IOException {
    this.path = path;
    this.door = door;
    try {
      listen();
    } catch (IOException e) {
      selector.close();
      throw e;
    }
    Thread.ofPlatform().daemon().name("local-server").start(this::serve);
  }

  private void listen() throws IOException {
    var bound = bind(path);
    bound.configureBlocking(false);
    bound.register(selector, SelectionKey.OP_ACCEPT);
    socket = bound;
    selector.wakeup();
  }

  /** Creates the socket's file again after it was deleted. Open connections are not affected. */
  public void rebind() throws IOException {
    var deleted = socket;
    listen();
    deleted.close();
  }

  private static ServerSocketChannel bind(Path path) throws IOException {
    int bytes = path.toString().getBytes(StandardCharsets.UTF_8).length;
    if (bytes > MAX_PATH_BYTES) {
      throw new IOException(
          "path too long for a Unix socket: expected at most bytes="
              + MAX_PATH_BYTES
              + " actual bytes="
              + bytes
              + " path="
              + path
              + "; use a shorter run or node name");
    }
    Files.deleteIfExists(path); // left by an agent of this name that was killed
    var channel = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    try {
      channel.bind(UnixDomainSocketAddress.of(path));
      Files.setPosixFilePermissions(path, PosixFilePermissions.fromString("rw-------"));
      return channel;
    } catch (IOException e) {
      channel.close();
      throw new IOException("cannot listen: socket=" + path + " cause=" + e.getMessage(), e);
    }
  }

  private void serve() {
    try (selector) {
      while (!closed) {
        selector.select(this::ready);
      }
      for (var key : selector.keys()) {
        if (key.attachment() instanceof LocalConnection connection) {
          connection.close("the agent ends");
        }
      }
    } catch (IOException e) {
      LOG.error("no worker is heard any more: socket={}", path, e);
    }
  }

  private void ready(SelectionKey key) {
    if (key.attachment() instanceof LocalConnection connection) {
      connection.ready();
    } else {
      accept((ServerSocketChannel) key.channel(), key);
    }
  }

  private void accept(ServerSocketChannel bound, SelectionKey key) {
    try {
      var channel = bound.accept();
      if (channel != null) {
        var connection = new LocalConnection(channel, selector);
        connection.whenReady(() -> greet(connection));
      }
    } catch (IOException e) {
      key.cancel();
      if (!closed && bound == socket) {
        LOG.error("no worker can connect any more: socket={}", path, e);
      }
    }
  }

  private void greet(LocalConnection connection) {
    try {
      var first = connection.first().orElse(null);
      if (first instanceof FromWorker.Hello hello) {
        requireVersion(hello);
        door.admit(WorkerId.parse(hello.worker()), hello, connection);
      } else if (first != null) {
        connection.refuse("expected hello first: actual=" + first.getClass().getSimpleName());
      }
    } catch (RefusedException | RuntimeException e) { // this thread serves the other workers too
      connection.refuse(String.valueOf(e.getMessage()));
    }
  }

  private static void requireVersion(FromWorker.Hello hello) throws RefusedException {
    if (hello.version() != LocalMessage.VERSION) {
      throw new RefusedException(
          "worker protocol version: expected=%d actual=%d"
              .formatted(LocalMessage.VERSION, hello.version()));
    }
  }

  @Override
  public void close() throws IOException {
    closed = true;
    socket.close();
    selector.wakeup();
    Files.deleteIfExists(path);
  }
}
