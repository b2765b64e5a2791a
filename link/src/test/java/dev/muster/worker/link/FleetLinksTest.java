package dev.muster.worker.link;

import static dev.muster.worker.link.LinkFixture.expect;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMasters;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Authority.Role;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Secret;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.Pipe;
import java.nio.channels.SelectionKey;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The links of a fleet do not wait for each other. */
@Timeout(120)
@Tag("slow")
@Tag("gate")
class FleetLinksTest {
  private final LinkFixture links = new LinkFixture();
  private final Authority authority = Authority.of(Secret.random());
  private final BlockingQueue<String> heard = new LinkedBlockingQueue<>();
  private final CompletableFuture<Void> released = new CompletableFuture<>();
  private final AtomicInteger keyUses = new AtomicInteger(); // by the masters, in handshakes
  private volatile boolean blocksHandshakes;
  private volatile boolean blocksAgents;

  @AfterEach
  void stop() throws Exception {
    released.complete(null);
    links.close();
  }

  private LinkIdentity identity(Role role, Runnable used) {
    var own = authority.identity(role, Instant.now());
    return new LinkIdentity(
        LinkFixture.RUN,
        links.secret,
        Tls.member(() -> {
          used.run();
          return own;
        }),
        null);
  }

  private void blockIf(boolean blocks) {
    if (blocks) {
      heard.add("blocked");
      released.join();
    }
  }

  private LinkServer master(String name, int nodes) {
    var handler =
        new LinkHandler() {
          @Override
          public void received(NodeId node, ToMaster message) {
            blockIf(blocksAgents);
            heard.add(name + " " + message.getClass().getSimpleName());
          }

          @Override
          public void disconnected(NodeId node, String reason) {
            heard.add(name + " left: " + reason);
          }
        };
    var identity =
        identity(
            Role.MASTER,
            () -> {
              keyUses.incrementAndGet();
              blockIf(blocksHandshakes);
            });
    var server =
        LinkServer.bind(
                links.system,
                new InetSocketAddress("127.0.0.1", 0),
                identity,
                LinkFixture.LIMITS,
                handler,
                (subject, whole) -> links.fromMasters.add(subject + " " + whole.length))
            .toCompletableFuture()
            .join();
    server.offerStandbyLinks(nodes);
    return server;
  }

  private static String name(LinkServer master) {
    return "127.0.0.1:" + master.address().getPort();
  }

  private LinkFixture.Agent agent(String... masters) {
    return links.agent("n0", identity(Role.AGENT, () -> {}), new SeveralMasters(List.of(masters)));
  }

  private void registers(LinkFixture.Agent agent, String at) throws InterruptedException {
    expect(agent.told, "up");
    agent.register(1);
    expect(heard, at + " Register");
  }

  private static void commands(LinkServer master, LinkFixture.Agent agent)
      throws InterruptedException {
    master.send(PeerId.agent(agent.node), new ToAgent.ListCheckpoints());
    expect(agent.told, "ListCheckpoints");
  }

  private MasterLinks linkedTo(LinkServer master) throws InterruptedException {
    var other =
        MasterLinks.start(
            links.system, identity(Role.MASTER, () -> {}), List.of(name(master)), 0, Optional::of);
    do { // A message is lost until there is a link.
      other.say(ToMasters.Subject.EVENT, new byte[0]);
    } while (links.fromMasters.poll(50, TimeUnit.MILLISECONDS) == null);
    return other;
  }

  private void expectRaft(MasterLinks from, int bytes) throws InterruptedException {
    from.say(ToMasters.Subject.LOG, new byte[bytes]);
    String next;
    do {
      next = links.fromMasters.poll(30, TimeUnit.SECONDS);
    } while ("EVENT 0".equals(next));
    assertThat(next).isEqualTo("LOG " + bytes);
  }

  @Test
  void givenFleet_whenAnotherMasterLeads_thenTheAgentMovesThereWithoutHandshake() throws Exception {
    var first = master("first", 40);
    var second = master("second", 40);
    second.announce(name(second));
    var agent = agent(name(first), name(second));
    registers(agent, "first");
    commands(first, agent);

    // Only the standby link can have told the agent.
    expect(agent.told, "down another master is the leader");
    expect(heard, "first left: it has gone to another master");
    registers(agent, "second");
    commands(second, agent);
    final int before = keyUses.get();

    second.announce(name(first));
    first.announce(name(first));
    expect(agent.told, "down another master is the leader");
    expect(heard, "second left: it has gone to another master");
    registers(agent, "first");
    commands(first, agent);
    assertThat(keyUses).hasValue(before);
    agent.client.close("end");
  }

  @Test
  void givenSmallRun_whenTheAgentIsSentOn_thenItKeepsNoLink() throws Exception {
    var first = master("first", 3);
    var second = master("second", 3);
    var agent = agent(name(first), name(second));
    registers(agent, "first");
    first.send(PeerId.agent(agent.node), new ToAgent.Elsewhere(name(second)));
    assertThat(heard.take()).startsWith("first left").doesNotContain("another master");
    agent.client.close("end");
  }

  @Test
  void givenBlockedHandshakeAndRegistration_thenHeartbeatsAndRaftPassThem() throws Exception {
    var master = master("master", 3);
    final var other = linkedTo(master);
    var agent = agent(name(master));
    registers(agent, "master");
    blocksHandshakes = true;
    agent(name(master));
    expect(heard, "blocked");
    agent.client.send(PeerId.MASTER, new ToMaster.Beat(List.of()));
    expect(heard, "master Beat");

    blocksAgents = true;
    agent.register(1);
    expect(heard, "blocked");
    expectRaft(other, 1);
    expectRaft(other, 2 * (int) LinkLimits.ENCRYPTED.outboundBytes()); // fits only if it is packed
    other.close("end");
  }

  @Test
  void givenPeerThatGaveUpWaiting_whenItsTurnComes_thenNoHandshakeIsComputed() throws Exception {
    var master = master("master", 3);
    var agent = agent(name(master));
    registers(agent, "master");
    blocksAgents = true;
    agent.register(1);
    expect(heard, "blocked");
    var hello = ByteBuffer.allocate(1 << 15);
    Tls.client(Tls.master(authority)).wrap(ByteBuffer.allocate(0), hello);
    try (var peer = new Socket("127.0.0.1", master.address().getPort())) {
      peer.getOutputStream().write(hello.array(), 0, hello.position());
      peer.shutdownOutput();
      released.complete(null);
      assertThat(peer.getInputStream().readAllBytes()).isEmpty();
    }
  }

  @Test
  void givenWaitingHandshakes_whenMasterReconnects_thenItGoesFirst() throws Exception {
    var workers = new ConnectionWorkers(1);
    var agents = InetAddress.ofLiteral("127.0.0.2");
    var master = InetAddress.ofLiteral("127.0.0.3");
    workers.prefer(master);
    workers.ofNextConnection(agents).execute(released::join);
    workers.ofNextConnection(agents).execute(() -> heard.add("agent"));
    workers.ofNextConnection(master).execute(() -> heard.add("master"));
    released.complete(null);
    expect(heard, "master");
    expect(heard, "agent");
  }

  @Test
  void givenCommandToWholeFleet_whenHeartbeatArrives_thenItIsReadInBetween() throws Exception {
    var loop = new SelectorLoop("test", _ -> {});
    var pipe = Pipe.open();
    var sent = new AtomicInteger();
    var readAfter = new CompletableFuture<Integer>();
    try (var in = pipe.source();
        var out = pipe.sink()) {
      var key = loop.register(in.configureBlocking(false), () -> readAfter.complete(sent.get()));
      out.write(ByteBuffer.allocate(1));
      loop.execute(() -> {
        key.interestOps(SelectionKey.OP_READ);
        for (int node = 0; node < 2048; node++) {
          loop.execute(sent::incrementAndGet);
        }
      });
      assertThat(readAfter.get()).isLessThanOrEqualTo(SelectorLoop.TASKS_PER_TURN);
    } finally {
      loop.stop();
    }
  }
}
