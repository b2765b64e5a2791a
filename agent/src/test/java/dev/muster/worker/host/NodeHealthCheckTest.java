package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
@Tag("gate")
class NodeHealthCheckTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");

  @TempDir private Path folder;

  private Peers open(NodeId node) throws IOException {
    var places =
        new SnapshotPlaces(
            folder.resolve("memory-" + node), folder.resolve("disk-" + node), text -> {});
    return Peers.open(
        BulkTransport.tcp(new byte[BulkTransport.KEY_BYTES_MIN], BulkLimits.DEFAULT),
        BulkTransport.LOOPBACK,
        "run",
        node,
        places,
        new HeldSnapshots(places));
  }

  private static ToMaster.NodeTried tried(NodeHealthCheck.Exchange exchange, ToAgent.Peer partner)
      throws InterruptedException {
    var events = new LinkedBlockingQueue<AgentEvent>();
    NodeHealthCheck.begin(A, new AgentAction.TryNode(7, partner), exchange, events::add);
    return ((AgentEvent.NodeTried) events.take()).told();
  }

  @Test
  void givenTwoAgents_whenOneIsTried_thenTheirNumbersAreAddedUp() throws Exception {
    try (var own = open(A);
        var other = open(B)) {
      var told = tried(own::addUp, new ToAgent.Peer(B, other.address()));
      assertThat(told.problem()).isEmpty();
      assertThat(told.exchangeNs()).isPositive();
      assertThat(told.right()).isTrue();
      assertThat(told.workNs()).isPositive();
      assertThat(told.trial()).isEqualTo(7);
    }
  }

  @Test
  void givenAPartnerThatIsGone_whenTried_thenTheAnswerSaysWhatTheSystemSays() throws Exception {
    try (var own = open(A)) {
      String gone;
      try (var other = open(B)) {
        gone = other.address();
      }
      var told = tried(own::addUp, new ToAgent.Peer(B, gone));
      assertThat(told.exchangeNs()).isZero();
      assertThat(told.problem()).contains("refused");
      assertThat(told.right()).isTrue();
    }
  }

  @Test
  void givenAPartnerThatSendsNothing_whenTried_thenTheExchangeIsVerySlow() throws Exception {
    var never = new CountDownLatch(1);
    var told =
        tried(
            peer -> {
              try {
                never.await();
              } catch (InterruptedException e) {
                throw new IOException(e);
              }
              return 1;
            },
            new ToAgent.Peer(B, "127.0.0.1:1"));
    assertThat(told.exchangeNs()).isEqualTo(3_000_000_000L);
    assertThat(told.problem()).isEmpty();
  }
}
