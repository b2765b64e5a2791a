package dev.muster.benchmarks.transport;

import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.bulk.AeronSettings;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import javax.net.ssl.SSLContext;

/** What {@code muster bench transport} compares. */
public enum TransportKind {
  TCP("tcp", 1, 0),
  /** TCP as it is between hosts: encrypted. */
  TLS("tls", 1, 0),
  TCP_TWICE("tcp x2", 2, 0),
  AERON("aeron", 1, 0),
  /** As it would be between hosts: the connection by TLS, each block by itself. */
  AERON_SEALED("aeron sealed", 1, 0),
  AERON_TWICE("aeron x2", 2, 0),
  /** As on a network of 1,500-byte packets. */
  AERON_SMALL("aeron mtu 1408", 1, 1408);

  private static final byte[] KEY = new byte[BulkTransport.KEY_BYTES_MIN]; // guards nothing here

  private final String label;
  private final int connections;
  private final int mtuBytes;

  TransportKind(String label, int connections, int mtuBytes) {
    this.label = label;
    this.connections = connections;
    this.mtuBytes = mtuBytes;
  }

  public String label() {
    return label;
  }

  /** That share one transfer. */
  int connections() {
    return connections;
  }

  /**
   * @param folder of the media driver, where it needs one
   */
  BulkTransport open(Path folder) throws IOException {
    return switch (this) {
      case TCP, TCP_TWICE -> BulkTransport.tcp(KEY, BulkLimits.DEFAULT);
      case TLS -> BulkTransport.tcp(KEY, BulkLimits.DEFAULT, tls());
      default -> {
        var tuned = AeronSettings.in(folder).withMtuBytes(mtuBytes);
        yield BulkTransport.aeron(
            KEY, BulkLimits.DEFAULT, tuned, this == AERON_SEALED ? tls() : null);
      }
    };
  }

  private static SSLContext tls() {
    var own = Authority.of(Secret.of(KEY)).identity(Authority.Role.AGENT, Instant.now());
    return Tls.member(() -> own);
  }
}
