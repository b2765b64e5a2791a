package dev.muster.worker.link;

import static dev.muster.worker.link.LinkFixture.expect;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMasters.Subject;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Authority.Role;
import dev.muster.protocol.tls.Tls;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The messages between masters, and how agents find the leader. */
@Timeout(120)
@Tag("slow")
class MasterLinksTest {
  private final LinkFixture links = new LinkFixture();

  @TempDir Path parent;
  private Admissions admissions;

  @BeforeEach
  void bind() throws Exception {
    var folder = RunFolder.create(parent.resolve(LinkFixture.RUN.name()));
    links.secret.write(folder.secret());
    admissions = Admissions.open(folder, null);
    links.bind(0, LinkFixture.LIMITS, identity(Role.MASTER));
  }

  @AfterEach
  void stop() throws Exception {
    links.close();
  }

  private LinkIdentity identity(Role role) {
    var own = admissions.identity(role);
    return new LinkIdentity(LinkFixture.RUN, links.secret, Tls.member(() -> own), admissions);
  }

  private String address() {
    return "127.0.0.1:" + links.server.address().getPort();
  }

  @Test
  void givenAMasterAndAnAgent_whenBothSpeakAsMasters_thenOnlyTheMasterIsHeardAndWholly()
      throws Exception {
    var agent =
        MasterLinks.start(links.system, identity(Role.AGENT), List.of(address()), 0, Optional::of);
    var master =
        MasterLinks.start(links.system, identity(Role.MASTER), List.of(address()), 0, Optional::of);
    String heard = null;
    while (heard == null) { // a message is lost until there is a link
      agent.say(Subject.STOP, new byte[1]);
      master.say(Subject.PROGRESS, new byte[0]);
      heard = links.fromMasters.poll(100, TimeUnit.MILLISECONDS);
    }
    while (heard == null || heard.equals("PROGRESS 0")) {
      heard = links.fromMasters.poll();
      if (heard == null) { // seldom again: large messages that pile up would overflow the link
        master.say(address(), Subject.LOG, new byte[(3 << 20) + 1]);
        heard = links.fromMasters.poll(10, TimeUnit.SECONDS);
      }
    }
    assertThat(heard).isEqualTo("LOG " + ((3 << 20) + 1));
  }

  @Test
  void givenAgentAndMaster_whenBothBeginLikeArtery_thenOnlyTheMastersBytesReachIt()
      throws Exception {
    assertOnlyMastersReachArtery();
  }

  @Test
  void givenMasterOfLargeJob_whenOthersBeginLikeArtery_thenOnlyTheMastersBytesReachIt()
      throws Exception {
    links.server.close("another listener follows");
    links.bind(0, LinkFixture.LIMITS.admitting(LinkLimits.FEW_WORKERS + 1), identity(Role.MASTER));
    assertOnlyMastersReachArtery();
  }

  private void assertOnlyMastersReachArtery() throws IOException {
    var tls = identity(Role.MASTER).tls();
    try (var artery =
        tls.getServerSocketFactory().createServerSocket(0, 2, InetAddress.getLoopbackAddress())) {
      links.artery = (InetSocketAddress) artery.getLocalSocketAddress();
      try (var agent = connect(Role.AGENT, "PEKK agent")) {
        assertThat(agent.getInputStream().read()).as("the master hangs up").isNegative();
      }
      try (var _ = connect(Role.MASTER, "PEKK master");
          var relayed = artery.accept()) {
        assertThat(relayed.getInputStream().readNBytes(11)).asString().isEqualTo("PEKK master");
      }
    }
  }

  private Socket connect(Role role, String first) throws IOException {
    var at = links.server.address();
    var socket =
        identity(role).tls().getSocketFactory().createSocket(at.getAddress(), at.getPort());
    socket.getOutputStream().write(first.getBytes(StandardCharsets.US_ASCII));
    return socket;
  }

  @Test
  void givenMasterWithAnotherToken_whenItConnects_thenTheTokenIsNamed() throws Exception {
    var folder = RunFolder.create(parent.resolve("other"));
    links.secret.write(folder.secret());
    var other = Admissions.open(folder, null);
    var own = other.identity(Role.MASTER);
    assertThat(
            mismatch(new LinkIdentity(LinkFixture.RUN, links.secret, Tls.member(() -> own), other)))
        .contains("started with another token");
  }

  @Test
  void givenMasterOfAnotherRun_whenItConnects_thenBothEndsKnowTheName() throws Exception {
    var run = new RunId("other");
    var identity = new LinkIdentity(run, links.secret, identity(Role.MASTER).tls(), admissions);
    assertThat(mismatch(identity)).contains("the run folders have different names: here=other");
    attemptUntil(identity, address(), _ -> links.server.otherRun().isPresent()).close("end");
    assertThat(links.server.otherRun()).contains(run);
  }

  /** Returns links whose attempts to connect have continued until the condition held. */
  private MasterLinks attemptUntil(
      LinkIdentity identity, String address, Predicate<MasterLinks> condition)
      throws InterruptedException {
    var attempts = new Semaphore(0);
    var master =
        MasterLinks.start(
            links.system,
            identity,
            List.of(address),
            0,
            other -> {
              attempts.release();
              return Optional.of(other);
            });
    while (!condition.test(master)) {
      attempts.acquire();
    }
    return master;
  }

  private String mismatch(LinkIdentity identity) throws InterruptedException {
    var master =
        attemptUntil(identity, address(), tried -> !tried.mismatches(Optional.empty()).isEmpty());
    master.close("end");
    return master.mismatches(Optional.empty()).get(address());
  }

  @Test
  void givenHostsWhereNoMasterRunsAnyMore_whenTheyRefuse_thenItIsKnown() throws Exception {
    String ended;
    try (var port = new ServerSocket(0)) {
      ended = "127.0.0.1:" + port.getLocalPort();
    }
    var another =
        MasterLinks.start(
            links.system, identity(Role.MASTER), List.of(ended, address()), 0, Optional::of);
    var alone = attemptUntil(identity(Role.MASTER), ended, MasterLinks::nobodyListens);
    assertThat(another.nobodyListens()).isFalse();
    alone.close("end");
    another.close("end");
  }

  @Test
  void givenAMasterThatFollows_whenItNamesTheLeader_thenTheAgentGoesThere() throws Exception {
    var masters = new SeveralMasters(List.of(address(), "127.0.0.1:1"));
    var agent = links.agent("n0", identity(Role.AGENT), masters);
    expect(agent.told, "up");
    agent.register(1);
    expect(links.atMaster, "n0 Register");
    links.server.send(PeerId.agent(agent.node), new ToAgent.Elsewhere("127.0.0.1:1"));
    expect(agent.told, "down another master is the leader");
    expect(agent.told, "up"); // no master listens at the other address
    agent.client.close("end");
  }

  @Test
  void givenTheMasterThatWasAsked_whenItBeginsToLead_thenTheAgentRegistersOnTheSameLink()
      throws Exception {
    var agent =
        links.agent("n0", identity(Role.AGENT), new SeveralMasters(List.of(address(), "x:1")));
    expect(agent.told, "up");
    agent.register(1);
    expect(links.atMaster, "n0 Register");
    links.server.send(PeerId.agent(agent.node), new ToAgent.Elsewhere(address()));
    expect(agent.told, "down the master became the leader");
    expect(agent.told, "up");
    agent.register(1);
    expect(links.atMaster, "n0 Register"); // and no report that the node was gone
    agent.client.close("end");
  }

  @Test
  void givenALeaderThatFellSilent_whenAnotherMasterStillNamesIt_thenNobodyGoesThere() {
    var masters = new SeveralMasters(List.of("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"));
    masters.get();
    masters.reached();
    masters.lost();
    assertThat(masters.get().orElseThrow().getPort()).isEqualTo(2);
    masters.reached();
    assertThat(masters.named("127.0.0.1:1")).isFalse();
    assertThat(masters.named("")).as("it notices, too").isFalse();
    for (int i = 0; i < 3; i++) {
      assertThat(masters.named("127.0.0.1:1")).isFalse();
    }
    assertThat(masters.named("127.0.0.1:1")).as("only the link was lost").isTrue();
    assertThat(masters.get().orElseThrow().getPort()).isEqualTo(1);
  }

  @Test
  void givenSeveralMasters_whenOneIsGone_thenTheNextIsAskedAndNobodyGoesBackToTheOneThatIsGone() {
    var masters = new SeveralMasters(List.of("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"));
    assertThat(masters.get().orElseThrow().getPort()).isEqualTo(1);
    masters.reached();
    assertThat(masters.get().orElseThrow().getPort()).as("after a loss").isEqualTo(2);
    masters.reached();
    assertThat(masters.named("127.0.0.1:1")).as("it may have been the link").isTrue();
    assertThat(masters.get().orElseThrow().getPort()).isEqualTo(1);
    assertThat(masters.get().orElseThrow().getPort()).as("nobody was there").isEqualTo(2);
    masters.reached();
    assertThat(masters.named("127.0.0.1:1")).as("wait for another leader").isFalse();
    assertThat(masters.named("127.0.0.1:3")).isTrue();
    assertThat(masters.get().orElseThrow().getPort()).isEqualTo(3);
    assertThat(SeveralMasters.address("[::1]:7400").getAddress().isLoopbackAddress()).isTrue();
  }

  @Test
  void givenALeaderThatFellSilent_whenTheNextMasterDoesNotAnswerEither_thenNobodyGoesBack() {
    var masters = new SeveralMasters(List.of("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"));
    masters.get();
    masters.reached();
    masters.lost();
    assertThat(masters.get().orElseThrow().getPort()).isEqualTo(2);
    assertThat(masters.get().orElseThrow().getPort()).as("2 was busy").isEqualTo(3);
    masters.reached();
    assertThat(masters.named("127.0.0.1:1")).isFalse();
  }

  @Test
  void givenALeaderThatWasLostBefore_whenItLeadsAfterTheNextOne_thenAgentsGoThereAtOnce() {
    var masters = new SeveralMasters(List.of("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"));
    for (int port = 1; port <= 2; port++) {
      assertThat(masters.get().orElseThrow().getPort()).isEqualTo(port);
      masters.reached();
      masters.lost();
    }
    masters.get();
    masters.reached();
    assertThat(masters.named("127.0.0.1:2")).isFalse();
    assertThat(masters.named("127.0.0.1:1")).isTrue();
  }
}
