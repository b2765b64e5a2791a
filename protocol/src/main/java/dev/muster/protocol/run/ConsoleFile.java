package dev.muster.protocol.run;

/**
 * Where a living run shows itself, {@code console.json}, mode 0600.
 *
 * @param token that reading and acting need
 */
public record ConsoleFile(String host, int port, String token) {
  /** Returns the console's URL. The token is in the fragment, which browsers do not send. */
  public String url() {
    return "http://" + host + ":" + port + "/#" + token;
  }
}
