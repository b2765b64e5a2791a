package dev.muster.worker.link;

import static dev.muster.worker.link.LinkFixture.expect;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Authority.Role;
import dev.muster.protocol.tls.Identity;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.Secret;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Hosts join by a token; any other peer is rejected without disturbing the members. */
@Timeout(120)
@Tag("slow")
class EncryptedLinkTest {
  private final LinkFixture links = new LinkFixture();

  @TempDir Path parent;
  private RunFolder folder;
  private Admissions admissions;
  private LinkIdentity identity;
  private LinkFixture.Agent member;
  private volatile boolean open = true;

  @BeforeEach
  void bind() throws Exception {
    folder = RunFolder.create(parent.resolve(LinkFixture.RUN.name()));
    links.secret.write(folder.secret());
    admissions = Admissions.open(folder, null);
    var own = admissions.identity(Role.MASTER);
    var desk =
        new Handshake.Desk() {
          @Override
          public boolean isOpen() {
            return open;
          }

          @Override
          public Optional<byte[]> admit(byte[] token, byte[] publicKey) {
            return admissions.admit(token, publicKey);
          }
        };
    identity = new LinkIdentity(LinkFixture.RUN, links.secret, Tls.member(() -> own), desk);
    links.bind(0, LinkFixture.LIMITS, identity);
    member = join("member");
    expect(links.atMaster, "member Register");
  }

  /** The member never heard of the others. */
  @AfterEach
  void stop() throws Exception {
    links.server.send(PeerId.agent(member.node), new ToAgent.Shutdown(0, "end"));
    expect(member.told, "Shutdown");
    assertThat(links.atMaster).isEmpty();
    links.close();
  }

  private InetSocketAddress master() {
    return links.server.address();
  }

  private LinkFixture.Agent join(String name) throws Exception {
    var joining = HostEnrollment.with(admissions.tokens().getLast(), master());
    assertThat(joining.admission().run()).isEqualTo(LinkFixture.RUN);
    assertThat(joining.local().isLoopbackAddress()).isTrue();
    var again = HostEnrollment.again(joining.own(), master());
    assertThat(again.own().chain().getFirst()).isNotEqualTo(joining.own().chain().getFirst());
    return agent(name, Tls.towardsMaster(again::own), joining.admission().secret());
  }

  private LinkFixture.Agent agent(String name, SSLContext tls, Secret secret) throws Exception {
    var identity = new LinkIdentity(LinkFixture.RUN, secret, tls, null);
    var agent = links.agent(name, identity, () -> Optional.of(master()));
    expect(agent.told, "up");
    agent.register(1);
    return agent;
  }

  @Test
  void givenALargeJob_whenHostsJoinAndGetLargeCommands_thenItsMasterServesThemAsAnyOther()
      throws Exception {
    links.server.close("resized").toCompletableFuture().get(30, TimeUnit.SECONDS);
    expect(links.atMaster, "member gone");
    expect(member.told, "down");
    links.bind(0, LinkFixture.LIMITS.admitting(LinkLimits.FEW_WORKERS + 1), identity);
    expect(member.told, "up");
    member.register(1);
    expect(links.atMaster, "member Register");
    givenCertificates_whenTheyAreForeignOrOldOrMissing_thenTheirLinkNeverComesUp();
    givenAPlainClientAndAnOldRecording_whenTheyAreSent_thenBothAreClosed();
    sendLargeCommandsToLinksWithDifferentBases();
  }

  private void sendLargeCommandsToLinksWithDifferentBases() throws Exception {
    var peers =
        new Random(1).ints(4000).mapToObj(n -> new ToAgent.Peer(new NodeId("n" + n), "h")).toList();
    var first = new ToAgent.TryPeers(1, peers);
    links.server.send(PeerId.agent(member.node), first);
    expect(member.told, first.toString());
    var late = join("late");
    expect(links.atMaster, "late Register");
    for (int trial = 2; trial < 4; trial++) {
      var next = new ToAgent.TryPeers(trial, peers.subList(trial, peers.size()));
      for (var agent : List.of(member, late)) {
        links.server.send(PeerId.agent(agent.node), next);
        links.server.send(PeerId.agent(agent.node), new ToAgent.ListCheckpoints());
        expect(agent.told, next.toString());
        expect(agent.told, "ListCheckpoints");
      }
    }
    // A new link starts without a base, and the last command outlives the close of the old one.
    links.server.send(PeerId.agent(late.node), first);
    links.server.disconnect(late.node, "test");
    expect(late.told, first.toString());
    expect(links.atMaster, "late gone");
    expect(late.told, "down");
    expect(late.told, "up");
    late.register(1);
    expect(links.atMaster, "late Register");
    links.server.send(PeerId.agent(late.node), first);
    expect(late.told, first.toString());
  }

  @Test
  void givenTokens_whenTheyAreWrongOrWithdrawn_thenNobodyJoinsByThem() throws Exception {
    var first = admissions.tokens().getLast();
    var wrong = new Token(first.authority(), new byte[Token.BYTES]);
    assertThatThrownBy(() -> HostEnrollment.with(wrong, master()))
        .isInstanceOf(HostEnrollment.RefusedException.class)
        .hasMessageContaining("it does not take this token");

    var second = admissions.rotate();
    assertThatThrownBy(() -> HostEnrollment.with(first, master()))
        .isInstanceOf(HostEnrollment.RefusedException.class);
    assertThat(HostEnrollment.with(second, master()).admission().secret()).isEqualTo(links.secret);
    admissions.withdraw();
    assertThatThrownBy(() -> HostEnrollment.with(second, master()))
        .isInstanceOf(HostEnrollment.RefusedException.class);

    var elsewhere = Token.of(Authority.of(Secret.random()));
    assertThatThrownBy(() -> HostEnrollment.with(elsewhere, master()))
        .isInstanceOf(HostEnrollment.RefusedException.class)
        .hasMessageContaining("this master's certificate authority does not match the token");
  }

  /** It may be one of several, and learn which are in force from the others. */
  @Test
  void givenAMasterThatDoesNotKnowTheTokens_thenHostsThatJoinAskAgainAndMembersAreServed()
      throws Exception {
    var token = admissions.tokens().getLast();
    var joined = HostEnrollment.with(token, master());
    open = false;
    assertThatThrownBy(() -> HostEnrollment.with(token, master()))
        .isInstanceOf(IOException.class)
        .isNotInstanceOf(HostEnrollment.RefusedException.class)
        .hasMessageContaining("it waits for the other masters");
    HostEnrollment.again(joined.own(), master());
    open = true;
    HostEnrollment.with(token, master());
  }

  @Test
  void givenCertificates_whenTheyAreForeignOrOldOrMissing_thenTheirLinkNeverComesUp()
      throws Exception {
    var authority = Authority.of(Secret.read(folder.authority()));
    var now = Instant.now();
    var own = authority.identity(Role.AGENT, now);
    var old = authority.identity(Role.AGENT, now.minus(Duration.ofDays(30)));
    var foreign = Authority.of(Secret.random()).identity(Role.AGENT, now);
    var disguised =
        new Identity(foreign.key(), List.of(foreign.chain().getFirst(), own.authority()));
    for (var bad : List.of(old, disguised)) {
      assertThat(hello(Tls.member(() -> bad))).isFalse();
    }
    assertThat(hello(Tls.stranger(admissions.tokens().getLast()))).isFalse();
    assertThat(hello(Tls.member(() -> own))).isTrue();
  }

  /** Whether the master answers a hello with its challenge. */
  private boolean hello(SSLContext tls) throws Exception {
    try (var socket =
        (SSLSocket) tls.getSocketFactory().createSocket("127.0.0.1", master().getPort())) {
      socket.setSoTimeout(30_000);
      var client = new Handshake.Client(LinkFixture.RUN, links.secret.bytes(), Secret.nonce());
      socket.getOutputStream().write(Frames.encode(client.start().orElseThrow()));
      var length = socket.getInputStream().readNBytes(4);
      return length.length == 4
          && Handshake.refusal(socket.getInputStream().readNBytes(length[3])).isEmpty();
    } catch (IOException closed) {
      return false;
    }
  }

  @Test
  void givenAPlainClientAndAnOldRecording_whenTheyAreSent_thenBothAreClosed() throws Exception {
    try (var plain = new Socket("127.0.0.1", master().getPort())) {
      plain.setSoTimeout(30_000);
      var client = new Handshake.Client(LinkFixture.RUN, links.secret.bytes(), Secret.nonce());
      plain.getOutputStream().write(Frames.encode(client.start().orElseThrow()));
      assertThat(plain.getInputStream().readAllBytes()).hasSizeLessThan(50); // TLS's own no
    } catch (SocketException reset) {
      // closed with our bytes unread
    }
    var recorded = new ByteArrayOutputStream();
    try (var between = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      var relay = Thread.ofVirtual().start(() -> relay(between, recorded));
      var at = new InetSocketAddress(between.getInetAddress(), between.getLocalPort());
      HostEnrollment.with(admissions.tokens().getLast(), at);
      relay.join();
    }
    assertThat(recorded.size()).isGreaterThan(300);
    try (var socket = new Socket("127.0.0.1", master().getPort())) {
      socket.setSoTimeout(30_000);
      socket.getOutputStream().write(recorded.toByteArray());
      var said = socket.getInputStream().readAllBytes();
      assertThat(said.length).isLessThan(2_000); // its half of a new handshake, and no certificate
    } catch (SocketException reset) {
      // closed with our bytes unread
    }
  }

  private void relay(ServerSocket between, ByteArrayOutputStream recorded) {
    try (var client = between.accept();
        var server = new Socket("127.0.0.1", master().getPort())) {
      var back = Thread.ofVirtual().start(() -> copy(server, client, new ByteArrayOutputStream()));
      copy(client, server, recorded);
      back.join();
    } catch (IOException | InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  private static void copy(Socket from, Socket to, ByteArrayOutputStream recorded) {
    var buffer = new byte[1 << 12];
    try {
      for (int n = from.getInputStream().read(buffer);
          n >= 0;
          n = from.getInputStream().read(buffer)) {
        recorded.write(buffer, 0, n);
        to.getOutputStream().write(buffer, 0, n);
      }
      to.shutdownOutput();
    } catch (IOException ended) {
      // with the other direction
    }
  }

  @Test
  @Tag("slow")
  void givenAThousandHalfHandshakes_whenTheyAreHeldOpen_thenAHostElsewhereStillJoins()
      throws Exception {
    var held = new ArrayList<Socket>();
    var start = new byte[] {0x16, 0x03, 0x01, 0x02, 0x00, 0x01}; // of a client's hello
    try {
      for (int i = 0; i < 1_000; i++) {
        var socket = new Socket();
        socket.bind(new InetSocketAddress("127.0.0.2", 0));
        socket.connect(master());
        socket.getOutputStream().write(start);
        held.add(socket);
      }
      join("late");
      expect(links.atMaster, "late Register");
      int closed = 0;
      for (var socket : held) {
        socket.setSoTimeout(closed < 900 ? 10_000 : 1); // it takes a moment
        try {
          closed += socket.getInputStream().read() < 0 ? 1 : 0;
        } catch (SocketTimeoutException open) {
          // one of the few that may be
        } catch (IOException reset) {
          closed++;
        }
      }
      assertThat(closed).isGreaterThan(900);
    } finally {
      for (var socket : held) {
        socket.close();
      }
    }
  }

  @Test
  void givenAMasterWithAnAddressOfIPv6_whenAHostJoins_thenItIsReachedInTheSameWay()
      throws Exception {
    var address = new InetSocketAddress("::1", 0);
    var server =
        LinkServer.bind(links.system, address, identity, LinkFixture.LIMITS, new Nobody())
            .toCompletableFuture()
            .get(30, TimeUnit.SECONDS);
    var joining = HostEnrollment.with(admissions.tokens().getLast(), server.address());
    assertThat(joining.local()).isInstanceOf(Inet6Address.class);
    server.close("done").toCompletableFuture().get(30, TimeUnit.SECONDS);
  }

  private record Nobody() implements LinkHandler {
    @Override
    public void received(NodeId node, ToMaster message) {}

    @Override
    public void disconnected(NodeId node, String reason) {}
  }
}
