package dev.muster.cli.rendezvous;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ProbeBatchTest {
  private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

  @Test
  void givenNodesInEveryState_whenAskedTogether_thenEachHasItsOwnAnswer() throws Exception {
    try (var living = NodeProbe.open(LOOPBACK, 0);
        var paused = new ServerSocket(0, 8, LOOPBACK);
        var ended = new Socket();
        var full = new ServerSocket(0, 1, LOOPBACK); // Linux ignores a third connection.
        var _ = new Socket(LOOPBACK, full.getLocalPort());
        var _ = new Socket(LOOPBACK, full.getLocalPort())) {
      ended.bind(null);
      living.answerWith(() -> NodeStatus.ARRIVING, () -> new Bulletin(7, 2));
      var node = living.as("a", "launch");
      var nodes =
          List.of(
              at(full.getLocalPort()),
              at(paused.getLocalPort()),
              at(ended.getLocalPort()),
              at(node.probePort()),
              node);

      var answers = ProbeBatch.ask(nodes);
      while (answers.subList(3, 5).contains(Probe.failed(Probe.Kind.STALLED))) { // a busy machine
        answers = ProbeBatch.ask(nodes);
      }

      assertThat(answers)
          .extracting(Probe::kind)
          .containsExactly(
              Probe.Kind.SILENT,
              Probe.Kind.STALLED,
              Probe.Kind.REFUSED,
              Probe.Kind.REFUSED,
              Probe.Kind.ANSWERED);
      assertThat(answers.getLast().bulletin()).isEqualTo(new Bulletin(7, 2));
    }
  }

  @Test
  void givenMoreNodesThanConnections_whenAsked_thenAllAreReached() throws Exception {
    try (var living = NodeProbe.open(LOOPBACK, 0)) {
      var answers = ProbeBatch.ask(Collections.nCopies(600, living.as("a", "launch")));
      assertThat(answers).hasSize(600).allMatch(Probe::reached);
    }
  }

  @Test
  void givenReleasedNodeWithoutBulletin_whenAsked_thenItsAnswerCounts() throws Exception {
    try (var server = new ServerSocket(0, 8, LOOPBACK)) {
      Probe answer;
      do {
        var asked = CompletableFuture.supplyAsync(() -> NodeProbe.ask(at(server.getLocalPort())));
        try (var socket = server.accept()) {
          socket.getOutputStream().write("i PRESENT true\n".getBytes(StandardCharsets.US_ASCII));
        }
        answer = asked.join();
      } while (answer.kind() == Probe.Kind.STALLED);
      assertThat(answer)
          .isEqualTo(
              new Probe(Probe.Kind.ANSWERED, Announcement.Phase.PRESENT, true, Bulletin.NONE));
    }
  }

  private static NodeAddress at(int port) {
    return new NodeAddress("n", "i", "launch", LOOPBACK.getHostAddress(), port, port + 1);
  }
}
