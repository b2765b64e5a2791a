package dev.muster.worker.local;

import static dev.muster.worker.agent.AgentFixtures.replicaReady;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
@Tag("slow")
class LocalServerTest {
  private static final ToWorker.Welcome WELCOME =
      new ToWorker.Welcome(1, "r", "/page", "/shm", "/log", 1, 2, 3, Map.of("k", "v"));

  @TempDir Path folder;
  private final BlockingQueue<String> heard = new LinkedBlockingQueue<>();
  private LocalServer server;

  private final ExecutorService owner = Executors.newSingleThreadExecutor();
  private LocalConnection connection; // on the owner's thread

  private final LocalServer.Door door =
      (worker, hello, offered) -> {
        if (!hello.token().equals("secret")) {
          throw new LocalServer.RefusedException("wrong token");
        }
        owner.execute(() -> {
          connection = offered;
          offered.whenReady(() -> owner.execute(this::serve));
          offered.send(WELCOME);
          heard.add("connected " + worker);
          serve();
        });
      };

  private void serve() {
    connection.serve(message -> heard.add("said " + message));
    connection.closedBecause().ifPresent(reason -> heard.add("disconnected " + reason));
  }

  private boolean send(ToWorker message) throws Exception {
    return owner.submit(() -> connection.send(message)).get();
  }

  @BeforeEach
  void open() throws IOException {
    server = new LocalServer(folder.resolve("n0.sock"), door);
  }

  @AfterEach
  void close() throws IOException {
    server.close();
    owner.shutdown();
  }

  private LocalClient client() throws IOException {
    return new LocalClient(folder.resolve("n0.sock"));
  }

  private static FromWorker.Hello hello(int version, String token) {
    return new FromWorker.Hello(version, "n0/3", token, 1, 1);
  }

  private LocalClient admitted() throws Exception {
    var client = client();
    client.say(hello(1, "secret"));
    assertThat(client.hear()).isEqualTo(WELCOME);
    assertThat(next()).isEqualTo("connected n0/3");
    return client;
  }

  private String next() throws InterruptedException {
    return heard.poll(30, TimeUnit.SECONDS);
  }

  @Test
  void givenRightToken_whenHello_thenWelcomeComesBeforeAnythingElseAndBothTalk() throws Exception {
    try (var client = admitted()) {
      client.say(replicaReady("tokens"));
      assertThat(next()).isEqualTo("said " + replicaReady("tokens"));
      assertThat(send(new ToWorker.Stop("bye"))).isTrue();
      assertThat(client.hear()).isEqualTo(new ToWorker.Stop("bye"));
    }
    assertThat(next()).isEqualTo("disconnected end of file");
    assertThat(send(new ToWorker.Stop("late"))).isFalse();
  }

  @Test
  void givenMoreThanTheSocketHolds_whenTheWorkerReadsLate_thenItGetsAllInOrder() throws Exception {
    try (var client = admitted()) {
      var padding = "x".repeat(LocalMessage.MAX_FRAME_BYTES / 2);
      for (int number = 0; number < 100; number++) {
        assertThat(send(new ToWorker.Stop(number + padding))).isTrue();
      }
      for (int number = 0; number < 100; number++) {
        assertThat(client.hear()).isEqualTo(new ToWorker.Stop(number + padding));
      }
    }
  }

  @Test
  void givenWrongTokenOrVersionOrNoHello_whenConnected_thenClosedUnheard() throws Exception {
    for (FromWorker first :
        List.of(hello(1, "guess"), hello(2, "secret"), replicaReady("tokens"))) {
      try (var client = client()) {
        client.say(first);
        assertThat(client.hear()).isNull();
      }
    }
    assertThat(heard).isEmpty();
  }

  @Test
  void givenBadFrames_whenSent_thenOnlyThatConnectionCloses() throws Exception {
    var other = admitted();
    byte[][] bad = {
      {0, 0, 0, 0},
      {0x7f, 0, 0, 0},
      Frames.encode("no json".getBytes(StandardCharsets.UTF_8)),
      Frames.encode("{\"type\":\"dance\"}".getBytes(StandardCharsets.UTF_8)),
      Frames.encode(
          "{\"type\":\"hello\",\"version\":1,\"worker\":\"nonsense\",\"token\":\"secret\",\"pid\":1,\"stepThreadId\":0}"
              .getBytes(StandardCharsets.UTF_8))
    };
    for (byte[] bytes : bad) {
      try (var client = client()) {
        client.raw(bytes);
        assertThat(client.hear()).isNull();
      }
    }
    other.say(replicaReady("tokens"));
    assertThat(next()).isEqualTo("said " + replicaReady("tokens"));
    other.raw(new byte[] {-1, 0, 0, 0});
    assertThat(next()).startsWith("disconnected bad frame length");
  }

  @Test
  void givenWorkerThatDoesNotRead_whenItsQueueIsFull_thenItIsClosedAndTheSenderNeverBlocks()
      throws Exception {
    var client = admitted();
    var large = new ToWorker.Stop("x".repeat(LocalMessage.MAX_FRAME_BYTES / 2));
    while (send(large)) {
      // until the socket's buffer and the queue are full
    }
    owner.execute(this::serve);
    assertThat(next()).startsWith("disconnected does not read");
    client.close();
  }

  @Test
  void givenSocket_whenMade_thenOnlyItsOwnerMayUseItAndLongPathsAreRefused() throws Exception {
    assertThat(
            PosixFilePermissions.toString(Files.getPosixFilePermissions(folder.resolve("n0.sock"))))
        .isEqualTo("rw-------");
    Path tooLong = folder.resolve("x".repeat(120));
    assertThatThrownBy(() -> new LocalServer(tooLong, door))
        .hasMessageContaining("at most bytes=107");
  }
}
