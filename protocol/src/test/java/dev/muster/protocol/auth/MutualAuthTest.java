package dev.muster.protocol.auth;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

class MutualAuthTest {
  private static final byte[] CLIENT = HexFormat.of().parseHex("02".repeat(32));
  private static final byte[] SERVER = HexFormat.of().parseHex("03".repeat(32));
  private final MutualAuth auth = auth("01", "magic", "context");
  private final MutualAuth.Proofs client = auth.asClient(CLIENT, SERVER, (byte) 7);

  @Test
  void givenTheSameKey_thenEachAcceptsTheOtherAndTheBytesAreStable() {
    var server = auth.asServer(SERVER, CLIENT, (byte) 7);
    assertThat(server.accepts(client.own())).isTrue();
    assertThat(client.accepts(server.own())).isTrue();
    assertThat(HexFormat.of().formatHex(client.own()))
        .isEqualTo("ccb24fbb12e1d9bfea193e9df7513ec1aa41942ece217055de6be2cdeb0ff934");
  }

  @Test
  void givenAnyOtherInput_thenTheProofIsRefused() {
    assertThat(
            List.of(
                client.own(),
                new byte[0],
                auth.asServer(SERVER, MutualAuth.nonce(), (byte) 7).own(),
                auth.asServer(SERVER, CLIENT, (byte) 8).own(),
                auth("09", "magic", "context").asServer(SERVER, CLIENT, (byte) 7).own(),
                auth("01", "other", "context").asServer(SERVER, CLIENT, (byte) 7).own(),
                auth("01", "magic", "another").asServer(SERVER, CLIENT, (byte) 7).own()))
        .noneMatch(client::accepts);
  }

  private static MutualAuth auth(String keyByte, String magic, String context) {
    var key = HexFormat.of().parseHex(keyByte.repeat(16));
    return new MutualAuth(key, 16, magic.getBytes(US_ASCII), context.getBytes(US_ASCII));
  }
}
