package dev.muster.master.jmx;

import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Identity;
import dev.muster.protocol.tls.JmxAccess;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Secret;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.rmi.server.RMIServerSocketFactory;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.time.Instant;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import javax.management.remote.JMXAuthenticator;
import javax.management.remote.JMXConnectorServer;
import javax.management.remote.JMXServiceURL;
import javax.management.remote.rmi.RMIConnectorServer;
import javax.net.ssl.SSLContext;

/**
 * The beans of this process for consoles on other machines: TLS, a password for each of two roles,
 * and what these may do ({@link Roles}). The run folder has all that a console needs.
 */
public final class RemoteBeans implements AutoCloseable {
  /** Stands for no remote access to the beans. */
  public static final RemoteBeans NONE = new RemoteBeans(null, null, null);

  /** The password of the trust store, which holds nothing secret; JMX consoles ask for one. */
  static final String STORE_PASSWORD = "muster";

  private static final String HOST_NAME = "java.rmi.server.hostname";

  private final JMXConnectorServer server;
  private final RunFolder folder;
  private final ScheduledExecutorService sweeps;

  private RemoteBeans(
      JMXConnectorServer server, RunFolder folder, ScheduledExecutorService sweeps) {
    this.sweeps = sweeps;
    this.server = server;
    this.folder = folder;
  }

  /**
   * {@code jmx.json}.
   *
   * @param url that consoles are given
   * @param monitor password of the role that only reads
   * @param operator password of the role that may act
   */
  public record Access(String url, String monitor, String operator) {}

  /**
   * Listens until closed.
   *
   * @param address HOST:PORT by which others reach it; empty: it does not listen
   * @throws IOException it cannot
   */
  public static RemoteBeans open(RunFolder folder, String address) throws IOException {
    if (address.isEmpty()) {
      return NONE;
    }
    int colon = address.lastIndexOf(':');
    var host = address.substring(0, colon).replaceAll("[\\[\\]]", "");
    final int port = Integer.parseInt(address.substring(colon + 1));
    var authority = Authority.of(key(folder));
    System.setProperty(HOST_NAME, host); // what RMI tells clients
    var logins = new Logins(folder);
    var environment =
        Map.of(
            RMIConnectorServer.CREDENTIALS_FILTER_PATTERN,
            "java.lang.String;!*",
            JMXConnectorServer.AUTHENTICATOR,
            (JMXAuthenticator) logins::authenticate);
    var sockets = new Sockets(InetAddress.getByName(host), context(authority, host));
    var server =
        new RMIConnectorServer(
            new JMXServiceURL("rmi", host, port),
            environment,
            logins.server(port, sockets, environment),
            ManagementFactory.getPlatformMBeanServer());
    server.setMBeanServerForwarder(Roles.forwarder(logins));
    server.start();
    trust(authority.identityOf(host, Instant.now()), folder.jmxTrust());
    var url = server.getAddress().toString();
    // the successor of a crashed master keeps its passwords
    var passwords = JmxAccess.read(folder).orElseGet(() -> JmxAccess.random(url));
    RunFiles.write(folder.jmx(), new Access(url, passwords.monitor(), passwords.operator()));
    var sweeps =
        Executors.newSingleThreadScheduledExecutor(
            Thread.ofPlatform().daemon().name("jmx-sessions").factory());
    sweeps.scheduleWithFixedDelay(logins::closeRevoked, 1, 1, TimeUnit.SECONDS);
    return new RemoteBeans(server, folder, sweeps);
  }

  /** Not derived from the run's secret: a host that has that could pose as this server. */
  private static Secret key(RunFolder folder) throws IOException {
    if (!Files.exists(folder.jmxKey())) {
      Files.deleteIfExists(folder.jmx()); // of an older release: hosts can compute its passwords
      Secret.random().write(folder.jmxKey());
    }
    return Secret.read(folder.jmxKey());
  }

  /** With a certificate that is renewed before it ends. */
  private static SSLContext context(Authority authority, String host) {
    var own = new AtomicReference<>(authority.identityOf(host, Instant.now()));
    return Tls.member(() ->
        own.updateAndGet(
            i -> i.ages(Instant.now()) ? authority.identityOf(host, Instant.now()) : i));
  }

  private static void trust(Identity identity, Path file) throws IOException {
    try {
      var store = KeyStore.getInstance("PKCS12");
      store.load(null, null);
      store.setCertificateEntry("muster", identity.authority());
      var bytes = new ByteArrayOutputStream();
      store.store(bytes, STORE_PASSWORD.toCharArray());
      var beside = file.resolveSibling("." + file.getFileName() + ".new");
      Files.deleteIfExists(beside);
      Files.createFile(
          beside,
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
      Files.write(beside, bytes.toByteArray());
      Files.move(beside, file, StandardCopyOption.REPLACE_EXISTING);
    } catch (GeneralSecurityException e) {
      throw new IOException("cannot write the store: file=" + file, e);
    }
  }

  /** On one address alone. */
  private record Sockets(InetAddress address, SSLContext context)
      implements RMIServerSocketFactory {
    private static final int BACKLOG = 50;

    @Override
    public ServerSocket createServerSocket(int port) throws IOException {
      return context.getServerSocketFactory().createServerSocket(port, BACKLOG, address);
    }
  }

  @Override
  public void close() {
    if (server == null) {
      return;
    }
    sweeps.shutdown();
    try {
      server.stop();
      for (var file : Arrays.asList(folder.jmx(), folder.jmxTrust())) {
        Files.deleteIfExists(file);
      }
    } catch (IOException gone) {
      // with its clients, or its folder
    }
  }
}
