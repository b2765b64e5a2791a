package dev.muster.state.bulk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.muster.collectives.line.Certificates;
import dev.muster.state.bulk.TransferException.Kind;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The same promises with everything encrypted. */
@Tag("slow")
class TlsTransportTest extends BulkTransportContract {
  @TempDir static Path folder;
  private static Path keys;
  private static SSLContext tls;

  @BeforeAll
  static void makeKeys() throws IOException {
    keys = Certificates.make(folder.resolve("keys"));
    tls = Certificates.circle(keys);
  }

  @Override
  Carrier.Factory carriers() {
    return SocketCarrier::new;
  }

  @Override
  SSLContext tls() {
    return tls;
  }

  @Override
  String processCarrier() {
    return BulkProcess.TLS + keys;
  }

  @Test
  void givenAServerWithTls_whenOthersConnect_thenNothingOfThemIsHeard() throws Exception {
    var shelf = new Shelf();
    try (var own = BulkTransport.tcp(KEY, LIMITS, tls);
        var plain = BulkTransport.tcp(KEY, LIMITS);
        var foreign = BulkTransport.tcp(KEY, LIMITS, Certificates.circle());
        var arena = Arena.ofConfined();
        var server = own.serve(BulkTransport.LOOPBACK, shelf)) {
      for (var other : new BulkTransport[] {plain, foreign}) {
        var failure =
            catchThrowableOfType(TransferException.class, () -> other.connect(server.address()));
        assertThat(failure.kind()).isIn(Kind.LOST, Kind.MALFORMED, Kind.UNTRUSTED);
      }
      try (var connection = own.connect(server.address())) {
        connection.push(Offer.of(Shelf.name("s"), new Pattern(1).memory(arena, 3 << 20)));
      }
      assertThat(shelf.pushed).containsOnlyKeys("s");
    }
  }
}
