package dev.muster.master.console;

import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import javax.net.ssl.SSLServerSocket;
import javax.net.ssl.SSLSocket;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets commands on other hosts, such as a login node, use this master's {@link Console}. It listens
 * with mutual TLS and relays the bytes to loopback. The caller must show a master's certificate,
 * which only the holder of the run's authority can make; an agent's is refused.
 *
 * <p>The JDK's HTTPS server is not used because it looks up the name of every peer, which takes
 * seconds where reverse DNS does not answer.
 */
public final class RemoteConsole implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(RemoteConsole.class);
  private static final int CONNECTIONS_MAX = 64;
  private static final int SILENCE_MS = 30_000;

  private final RunFolder folder;
  private final SSLServerSocket server;
  private final Semaphore freeConnections = new Semaphore(CONNECTIONS_MAX);

  private RemoteConsole(RunFolder folder, SSLServerSocket server) {
    this.folder = folder;
    this.server = server;
  }

  /**
   * Listens on a free port until closed, and writes the address to {@link RunFolder#remoteConsole}.
   *
   * @param advertised turns the port into the IP:PORT that other hosts use
   */
  public static RemoteConsole open(
      RunFolder folder, InetAddress address, IntFunction<String> advertised) throws IOException {
    var sockets = Tls.master(authority(folder)).getServerSocketFactory();
    var server = (SSLServerSocket) sockets.createServerSocket(0, CONNECTIONS_MAX, address);
    try {
      server.setEnabledProtocols(new String[] {"TLSv1.3"});
      server.setNeedClientAuth(true);
      RunFiles.writeText(folder.remoteConsole(), advertised.apply(server.getLocalPort()));
    } catch (IOException | RuntimeException e) {
      server.close();
      throw e;
    }
    var console = new RemoteConsole(folder, server);
    Thread.ofVirtual().name("remote-console").start(console::accept);
    return console;
  }

  /** Returns the CA of both ends. A run that no host can join derives the CA from its secret. */
  public static Authority authority(RunFolder folder) throws IOException {
    return Authority.of(
        Files.exists(folder.authority())
            ? Secret.read(folder.authority())
            : Secret.read(folder.secret()).derived("console"));
  }

  private void accept() {
    while (!server.isClosed()) {
      freeConnections.acquireUninterruptibly();
      try {
        var socket = (SSLSocket) server.accept();
        Thread.ofVirtual().start(() -> serve(socket));
      } catch (IOException closedOrOutOfFiles) {
        freeConnections.release();
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(100));
      }
    }
  }

  private void serve(SSLSocket socket) {
    try (socket) {
      socket.setSoTimeout(SILENCE_MS);
      socket.setTcpNoDelay(true);
      socket.startHandshake();
      var console = RunFiles.read(folder.console(), ConsoleFile.class);
      if (Tls.isMaster(socket.getSession().getPeerCertificates()[0]) && console.isPresent()) {
        try (var local = new Socket(console.get().host(), console.get().port())) {
          local.setSoTimeout(SILENCE_MS);
          local.setTcpNoDelay(true);
          Thread.ofVirtual().start(() -> passOn(socket, local));
          local.getInputStream().transferTo(socket.getOutputStream());
        }
      }
    } catch (IOException e) {
      LOG.debug("request not served: peer={} cause={}", socket.getInetAddress(), e.toString());
    } finally {
      freeConnections.release();
    }
  }

  /** Closes the console's connection when the caller has gone, which also ends the answer. */
  private static void passOn(Socket caller, Socket console) {
    try (console) {
      caller.getInputStream().transferTo(console.getOutputStream());
    } catch (IOException closed) {
      // The thread that relays the answer reports the failure.
    }
  }

  @Override
  public void close() {
    try {
      server.close();
      Files.deleteIfExists(folder.remoteConsole());
    } catch (IOException gone) {
      // A stale address is harmless, because nothing answers there.
    }
  }
}
