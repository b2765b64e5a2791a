package dev.muster.os;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.Charset;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.zip.GZIPInputStream;

/**
 * The environment that the user started {@code ./muster} with. That shell script cannot hold every
 * variable name, uses some names itself, and chooses a locale in which a JVM can read all file
 * names. The script therefore packs the original environment into one variable, from which the
 * ranks' environment is restored.
 */
public final class UserEnvironment {
  /** {@code /proc/PID/environ}, with gzip where the machine has it, Base64. */
  public static final String VARIABLE = "MUSTER_ENVIRONMENT";

  /**
   * Names the Python interpreter of an installed {@code muster} command. Only Muster reads this
   * variable, and ranks do not get it.
   */
  private static final String INTERPRETER = "MUSTER_INTERPRETER";

  private static final int GZIP = 0x1f; // gzip's first byte; no variable name begins with it

  private UserEnvironment() {}

  /**
   * Restores the user's variables in {@code environment}. A variable that is already right is not
   * touched, because a string may be unable to represent its bytes.
   */
  public static void restore(Map<String, String> environment) {
    var packed = environment.remove(VARIABLE);
    if (packed == null || packed.isEmpty()) {
      return;
    }
    Map<String, String> users;
    try {
      users = unpack(packed);
    } catch (IOException | IllegalArgumentException damaged) {
      return; // another program has set a variable of that name
    }
    environment.keySet().retainAll(users.keySet());
    users.forEach((name, value) -> {
      if (!value.equals(environment.get(name))) {
        environment.put(name, value);
      }
    });
  }

  private static Map<String, String> unpack(String packed) throws IOException {
    byte[] all = Base64.getDecoder().decode(packed);
    if (all.length > 0 && all[0] == GZIP) {
      try (var in = new GZIPInputStream(new ByteArrayInputStream(all))) {
        all = in.readAllBytes();
      }
    }
    var users = new HashMap<String, String>();
    var charset = Charset.forName(System.getProperty("sun.jnu.encoding")); // of all environments
    for (var entry : new String(all, charset).split("\0")) {
      int end = entry.indexOf('=', 1);
      if (end > 0) {
        users.putIfAbsent(entry.substring(0, end), entry.substring(end + 1));
      }
    }
    users.remove(VARIABLE);
    users.remove(INTERPRETER);
    return users;
  }
}
