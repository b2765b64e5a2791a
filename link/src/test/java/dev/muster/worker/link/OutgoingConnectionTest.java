package dev.muster.worker.link;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.message.Message;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class OutgoingConnectionTest implements Link.Owner {
  private static final Duration NEVER = Duration.ofHours(1);
  private static final LinkLimits LIMITS =
      new LinkLimits(NEVER, NEVER, Duration.ZERO, 64, 16 << 20, 8);

  private final LinkFixture links = new LinkFixture();
  private final ServerSocket server = new ServerSocket(0, 8, InetAddress.getLoopbackAddress());
  private final CompletableFuture<String> ended = new CompletableFuture<>();

  OutgoingConnectionTest() throws IOException {}

  @AfterEach
  void stop() throws Exception {
    server.close();
    links.close();
  }

  @Test
  void givenNoListener_whenItConnects_thenTheLinkEndsWithTheCause() throws Exception {
    server.close();
    open(NEVER);
    assertThat(ended.get()).contains("Connection refused");
  }

  @Test
  void givenSilentPeer_whenTheLimitPasses_thenLinkAndSocketEnd() throws Exception {
    open(Duration.ofMillis(50));
    try (var peer = server.accept()) {
      peer.getInputStream().transferTo(OutputStream.nullOutputStream());
      assertThat(ended.get()).endsWith("nothing received: limitMs=50");
    }
  }

  @Test
  void givenMoreThanTheSocketTakes_whenThePeerReadsLate_thenAllArrivesBeforeTheEnd()
      throws Exception {
    var frame = new byte[12 << 20];
    new Random(1).nextBytes(frame);
    var connection = open(NEVER);
    assertThat(connection.offer(frame)).isTrue();
    try (var peer = server.accept()) {
      final var most = peer.getInputStream().readNBytes(frame.length);
      connection.offer(new byte[] {42});
      connection.complete();
      var rest = peer.getInputStream().readAllBytes();
      int greeting = rest.length - 1;
      assertThat(rest).endsWith(frame[frame.length - 1], 42);
      assertThat(Arrays.mismatch(most, greeting, most.length, frame, 0, most.length - greeting))
          .isEqualTo(-1);
    }
  }

  @Test
  void givenPeerThatDoesNotRead_whenFramesPileUp_thenTheQueueIsBounded() throws Exception {
    var connection = open(NEVER);
    try (var peer = server.accept()) {
      var frame = new byte[1 << 20];
      int taken = 0;
      while (connection.offer(frame)) {
        assertThat(++taken).isLessThan(60);
      }
      connection.abort();
      assertThat(peer.getInputStream().transferTo(OutputStream.nullOutputStream()))
          .isLessThan((long) (taken + 1) * frame.length);
    }
  }

  private OutgoingConnection open(Duration silence) {
    var target = (InetSocketAddress) server.getLocalSocketAddress();
    var connection = new OutgoingConnection(target, null, LIMITS, silence);
    var handshake = new Handshake.Client(LinkFixture.RUN, links.secret.bytes(), Secret.nonce());
    var link = new Link(links.system, handshake, LIMITS, this, connection);
    connection.open(links.system, link, () -> {});
    return connection;
  }

  @Override
  public void proved(Link link) {}

  @Override
  public void received(Link link, Message message) {}

  @Override
  public void closed(Link link, String reason) {
    ended.complete(reason);
  }
}
