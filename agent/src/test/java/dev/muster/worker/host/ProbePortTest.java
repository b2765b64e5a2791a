package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.link.HostCheck;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class ProbePortTest {
  private static final InetAddress HERE = InetAddress.getLoopbackAddress();

  @Test
  void givenADoor_whenSomebodyKnocks_thenTheKernelAnswersAndNobodyIsLetIn() throws Exception {
    try (var door = ProbePort.open(HERE)) {
      var told = new CompletableFuture<AgentEvent>();
      ProbePort.knock(new AgentAction.Knock(7, door.address()), told::complete);
      assertThat(told.get(1, TimeUnit.MINUTES)).isEqualTo(new AgentEvent.Knocked(7, true));
    }
  }

  /** A port where a stopped process listens drops them too, so a probe port has no listener. */
  @Test
  void givenAPortThatDropsConnections_whenSomebodyKnocks_thenNoAnswerIsTold() throws IOException {
    var waiting = new ArrayList<SocketChannel>();
    try (var full = ServerSocketChannel.open().bind(new InetSocketAddress(HERE, 0), 1)) {
      for (int i = 0; i < 4; i++) { // the server never accepts these connections
        waiting.add(SocketChannel.open());
        waiting.getLast().configureBlocking(false);
        waiting.getLast().connect(full.getLocalAddress());
      }
      assertThat(HostCheck.answers((InetSocketAddress) full.getLocalAddress())).isFalse();
    } finally {
      for (var each : waiting) {
        each.close();
      }
    }
  }
}
