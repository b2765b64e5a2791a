package dev.muster.protocol.tls;

import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.util.HexFormat;
import java.util.Optional;

/**
 * The content of {@code jmx.json}. The master checks passwords against this file, so replacing it
 * revokes them. They are random: nothing that a host receives when it joins reveals them.
 *
 * @param url that JMX clients connect to
 * @param monitor password of the read-only role
 * @param operator password of the role that may call operations
 */
public record JmxAccess(String url, String monitor, String operator) {
  /** Returns the access with new passwords. */
  public static JmxAccess random(String url) {
    return new JmxAccess(url, password(), password());
  }

  /** Returns the access in force; empty if the master does not serve remote JMX. */
  public static Optional<JmxAccess> read(RunFolder folder) throws IOException {
    return RunFiles.read(folder.jmx(), JmxAccess.class);
  }

  /** Replaces the passwords, if there are any. */
  static void rotate(RunFolder folder) throws IOException {
    var current = read(folder);
    if (current.isPresent()) {
      RunFiles.write(folder.jmx(), random(current.get().url()));
    }
  }

  private static String password() {
    return HexFormat.of().formatHex(Secret.random().bytes());
  }

  @Override
  public String toString() {
    return "JmxAccess[hidden]";
  }
}
