package dev.muster.worker.store;

import dev.muster.protocol.wire.Secret;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Authenticates elastic ranks and directs them to the store of their generation. c10d's protocol
 * has no authentication, so a store accepts only the addresses from which a rank of its generation
 * has proved the key of the run here. Thread-safe.
 *
 * <pre>
 *   gate: 32 bytes nonce
 *   rank: i64 generation, i32 world size, HMAC-SHA256(key, "store" NUL hex(nonce, both numbers))
 *   gate: u16 port of the store; or it closes the connection
 * </pre>
 */
public final class StoreGate implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(StoreGate.class);
  private static final int BACKLOG = 4096;
  private static final int TIMEOUT_MS = 30_000;
  private static final int REQUEST_BYTES = Long.BYTES + Integer.BYTES;
  private static final long ACCEPT_PAUSE_NS = 10_000_000;

  private record Served(long generation, StoreServer server, Set<InetAddress> admitted) {}

  private final ServerSocket listener;
  private final Secret key;

  /** Connections that say nothing must not use up the agent's file descriptors. */
  private final Semaphore pending = new Semaphore(256);

  private Served served; // null before the first generation
  private boolean refusalLogged; // in this generation

  private StoreGate(ServerSocket listener, Secret key) {
    this.listener = listener;
    this.key = key;
  }

  /** Listens on a free port of this address only, as its stores do. */
  public static StoreGate open(InetAddress address, Secret key) throws IOException {
    var gate = new StoreGate(new ServerSocket(0, BACKLOG, address), key);
    Thread.ofPlatform().daemon().name("store-gate").start(gate::acceptAll);
    return gate;
  }

  /** Returns HOST:PORT. */
  public String endpoint() {
    return listener.getInetAddress().getHostAddress() + ":" + listener.getLocalPort();
  }

  private void acceptAll() {
    Limits.of(1); // loads the JDK's management classes now instead of during a recovery
    while (!listener.isClosed()) {
      pending.acquireUninterruptibly();
      try {
        var socket = listener.accept();
        Thread.ofPlatform().daemon().name("store-gate-client").start(() -> serve(socket));
      } catch (IOException closedOrOutOfDescriptors) {
        pending.release();
        LockSupport.parkNanos(ACCEPT_PAUSE_NS);
      }
    }
  }

  private void serve(Socket socket) {
    try (socket) {
      socket.setSoTimeout(TIMEOUT_MS);
      var nonce = Secret.nonce();
      socket.getOutputStream().write(nonce);
      var signed = new byte[REQUEST_BYTES];
      var proof = new byte[Secret.BYTES];
      var in = new DataInputStream(socket.getInputStream());
      in.readFully(signed);
      in.readFully(proof);
      var hex = HexFormat.of();
      var expected = key.derive("store\0" + hex.formatHex(nonce) + hex.formatHex(signed));
      if (!MessageDigest.isEqual(expected, proof)) {
        logRefusal(socket.getInetAddress());
        return;
      }
      var request = ByteBuffer.wrap(signed);
      var port = admit(request.getLong(), request.getInt(), socket.getInetAddress());
      if (port.isPresent()) {
        var reply = ByteBuffer.allocate(Short.BYTES).putShort((short) port.getAsInt());
        socket.getOutputStream().write(reply.array());
      }
    } catch (IOException e) {
      LOG.debug("connection to the store's gate lost: from={}", socket.getInetAddress(), e);
    } finally {
      pending.release();
    }
  }

  private synchronized void logRefusal(InetAddress from) {
    if (!refusalLogged) {
      refusalLogged = true;
      LOG.warn("store access refused, wrong key: address={}", from.getHostAddress());
    }
  }

  /** Returns the port of the store; empty if the generation is over or no store can be opened. */
  private synchronized OptionalInt admit(long generation, int worldSize, InetAddress from) {
    if (listener.isClosed() || served != null && generation < served.generation()) {
      return OptionalInt.empty();
    }
    try {
      if (served == null || generation > served.generation()) {
        replaceStore(generation, worldSize);
      }
    } catch (IOException e) {
      LOG.error("cannot open the store: generation={} cause={}", generation, e.toString());
      return OptionalInt.empty();
    }
    served.admitted().add(from);
    return OptionalInt.of(served.server().address().getPort());
  }

  private void replaceStore(long generation, int worldSize) throws IOException {
    Set<InetAddress> admitted = ConcurrentHashMap.newKeySet();
    var server =
        StoreServer.open(
            new StoreServer.Options(
                "generation-" + generation,
                listener.getInetAddress(),
                admitted::contains,
                worldSize,
                Limits.of(worldSize),
                _ -> OptionalInt.empty()));
    closeStore();
    served = new Served(generation, server, admitted);
    refusalLogged = false;
  }

  private void closeStore() {
    if (served != null) {
      served.server().close();
    }
  }

  @Override
  public synchronized void close() throws IOException {
    closeStore();
    listener.close();
  }
}
