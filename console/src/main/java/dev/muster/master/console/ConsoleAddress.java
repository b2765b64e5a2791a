package dev.muster.master.console;

import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Tls;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.time.Instant;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLSocketFactory;

/** Where a master's console answers, together with the caller's credentials. */
public final class ConsoleAddress implements ConsoleRequests {
  private static final int CONNECT_MS = 3_000;
  private static final int ANSWER_MS = 15_000;

  private final String address;
  private final String token;
  private final SSLSocketFactory tls;

  private ConsoleAddress(String address, String token, SSLSocketFactory tls) {
    this.address = address;
    this.token = token;
    this.tls = tls;
  }

  /** Returns the console of a master on this host. */
  public static ConsoleAddress local(ConsoleFile file) {
    return new ConsoleAddress(file.host() + ":" + file.port(), file.token(), null);
  }

  /**
   * Returns the {@link RemoteConsole} of a master on any host.
   *
   * @param address IP:PORT
   * @param authority the run's certificate authority, which certifies the caller
   */
  public static ConsoleAddress remote(String address, Authority authority) {
    var own = authority.identity(Authority.Role.MASTER, Instant.now());
    var tls = Tls.towardsMaster(() -> own);
    return new ConsoleAddress(address, authority.consoleToken(), tls.getSocketFactory());
  }

  @Override
  public Reply send(String path, byte[] body) throws IOException {
    var url = URI.create((tls == null ? "http://" : "https://") + address + path).toURL();
    var http = (HttpURLConnection) url.openConnection(Proxy.NO_PROXY);
    http.setConnectTimeout(CONNECT_MS);
    http.setReadTimeout(ANSWER_MS);
    if (http instanceof HttpsURLConnection https) {
      https.setSSLSocketFactory(tls);
      // The handshake has verified a master of this run. Its certificate names no host.
      https.setHostnameVerifier((_, _) -> true);
      https.setRequestProperty("Connection", "close"); // the relay has a limit of connections
    }
    http.setRequestProperty("Authorization", "Bearer " + token);
    if (body != null) {
      http.setDoOutput(true);
      http.setFixedLengthStreamingMode(body.length); // otherwise the JDK may send the body twice
      try (var out = http.getOutputStream()) {
        out.write(body);
      }
    }
    int status = http.getResponseCode();
    try (var in = status < 400 ? http.getInputStream() : http.getErrorStream()) {
      return new Reply(
          status, http.getHeaderFields(), in == null ? new byte[0] : in.readAllBytes());
    }
  }

  @Override
  public String toString() {
    return address;
  }
}
