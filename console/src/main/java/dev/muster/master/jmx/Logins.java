package dev.muster.master.jmx;

import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.JmxAccess;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.rmi.server.RMIServerSocketFactory;
import java.security.MessageDigest;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javax.management.remote.JMXPrincipal;
import javax.management.remote.rmi.RMIConnection;
import javax.management.remote.rmi.RMIJRMPServerImpl;
import javax.rmi.ssl.SslRMIClientSocketFactory;
import javax.security.auth.Subject;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Remote JMX sessions. Each is valid while {@code jmx.json} has its password. Thread-safe. */
final class Logins {
  private static final Logger LOG = LoggerFactory.getLogger(Logins.class);

  private record Login(String role, String password) {
    @Override
    public String toString() {
      return role;
    }
  }

  private final RunFolder folder;
  private final Map<RMIConnection, Subject> sessions = new ConcurrentHashMap<>();

  Logins(RunFolder folder) {
    this.folder = folder;
  }

  /** Returns an RMI server whose sessions {@link #closeRevoked} can close. */
  RMIJRMPServerImpl server(int port, RMIServerSocketFactory sockets, Map<String, ?> environment)
      throws IOException {
    return new RMIJRMPServerImpl(port, new SslRMIClientSocketFactory(), sockets, environment) {
      @Override
      protected RMIConnection makeClient(String id, Subject subject) throws IOException {
        var session = super.makeClient(id, subject);
        sessions.put(session, subject);
        return session;
      }

      @Override
      protected void closeClient(RMIConnection session) throws IOException {
        sessions.remove(session);
        super.closeClient(session);
      }
    };
  }

  Subject authenticate(Object given) {
    if (given instanceof String[] words
        && words.length == 2
        && words[0] != null
        && words[1] != null
        && isValid(new Login(words[0], words[1]))) {
      return new Subject(
          true,
          Set.of(new JMXPrincipal(words[0])),
          Set.of(),
          Set.of(new Login(words[0], words[1])));
    }
    throw new SecurityException(
        "wrong name or password: users are monitor and operator, jmx.json of the run folder has"
            + " their passwords");
  }

  /** Refuses the calling session if its password was replaced. The JDK's own calls have none. */
  void requireValid() {
    var subject = Subject.current();
    if (subject != null && isRevoked(subject)) {
      throw new SecurityException(
          "the password was replaced together with the run's token; jmx.json of the run folder has"
              + " the new one");
    }
  }

  /** A session that only receives notifications makes no call that could be refused. */
  void closeRevoked() {
    sessions.forEach((session, subject) -> {
      try {
        if (isRevoked(subject)) {
          session.close();
        }
      } catch (IOException | RuntimeException e) {
        LOG.warn("cannot close a revoked JMX session: cause={}", e.toString());
      }
    });
  }

  private boolean isRevoked(Subject subject) {
    return subject.getPrivateCredentials(Login.class).stream().noneMatch(this::isValid);
  }

  private boolean isValid(Login login) {
    try {
      return JmxAccess.read(folder)
          .map(access -> Map.of(Roles.MONITOR, access.monitor(), Roles.OPERATOR, access.operator()))
          .map(passwords -> passwords.get(login.role()))
          .filter(expected -> MessageDigest.isEqual(bytes(expected), bytes(login.password())))
          .isPresent();
    } catch (IOException unreadable) {
      LOG.warn("JMX access refused, cannot read the passwords: file={}", folder.jmx());
      return false;
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
