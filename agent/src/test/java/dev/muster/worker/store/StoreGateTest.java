package dev.muster.worker.store;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HexFormat;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Different loopback addresses stand for different hosts. */
@Timeout(60)
class StoreGateTest {
  private static final String MEMBER = "127.0.0.2";
  private static final String OTHER = "127.0.0.3";
  private static final int REFUSED = -1;

  private final Secret key = Secret.random();
  private StoreGate gate;

  @BeforeEach
  void open() throws IOException {
    gate = StoreGate.open(InetAddress.getLoopbackAddress(), key);
  }

  @AfterEach
  void close() throws IOException {
    gate.close();
  }

  @Test
  void givenOneHostWithTheKey_whenHostsConnect_thenTheStoreServesOnlyThatHost() throws IOException {
    int port = request(MEMBER, key, 1);
    assertThat(request(OTHER, Secret.random(), 1)).isEqualTo(REFUSED);
    assertThat(serves(MEMBER, port)).isTrue();
    assertThat(serves(OTHER, port)).isFalse();
    assertThat(request(OTHER, key, 1)).isEqualTo(port);
    assertThat(serves(OTHER, port)).isTrue();
  }

  @Test
  void givenNewerGeneration_whenHostOfTheFormerReturns_thenItIsRefused() throws IOException {
    request(OTHER, key, 1);
    int port = request(MEMBER, key, 2);
    assertThat(request(OTHER, key, 1)).isEqualTo(REFUSED);
    assertThat(serves(OTHER, port)).isFalse();
    assertThat(serves(MEMBER, port)).isTrue();
  }

  @Test
  void givenSilentClientAndWrongKey_whenRankConnects_thenItsGenerationIsUndisturbed()
      throws IOException {
    int port = request(MEMBER, key, 1);
    try (var _ = connect(OTHER, gatePort())) {
      assertThat(request(OTHER, Secret.random(), 9)).isEqualTo(REFUSED);
      assertThat(request(MEMBER, key, 1)).isEqualTo(port);
    }
  }

  private int gatePort() {
    return Integer.parseInt(gate.endpoint().replaceFirst(".*:", ""));
  }

  private static Socket connect(String from, int port) throws IOException {
    return new Socket(InetAddress.getLoopbackAddress(), port, InetAddress.getByName(from), 0);
  }

  private int request(String from, Secret with, long generation) throws IOException {
    try (var socket = connect(from, gatePort())) {
      var nonce = socket.getInputStream().readNBytes(32);
      var request = ByteBuffer.allocate(12).putLong(generation).putInt(2).array();
      var hex = HexFormat.of();
      socket.getOutputStream().write(request);
      socket
          .getOutputStream()
          .write(with.derive("store\0" + hex.formatHex(nonce) + hex.formatHex(request)));
      var reply = socket.getInputStream().readNBytes(2);
      return reply.length < 2 ? REFUSED : ByteBuffer.wrap(reply).getChar();
    }
  }

  /** Sends c10d's VALIDATE and PING, as PyTorch 2 does first. */
  private static boolean serves(String from, int port) throws IOException {
    var hello = ByteBuffer.allocate(10).order(ByteOrder.LITTLE_ENDIAN);
    hello.put((byte) 0).putInt(0x3C85F7CE).put((byte) 13).putInt(7);
    try (var socket = connect(from, port)) {
      socket.getOutputStream().write(hello.array());
      return socket.getInputStream().read() == 7;
    } catch (SocketException reset) {
      return false;
    }
  }
}
