package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.tls.Token;
import dev.muster.worker.link.FreePort;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Two nodes with torchrun's flags, of which the second has no master. Both are on loopback. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class JoinedNodeTest {
  private static final String RANK = "echo rank $RANK is up; test -e mended || exec sleep 900";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess first;
  private MusterProcess second;

  @BeforeEach
  void train() throws IOException {
    muster.environment("MUSTER_TOKEN", Token.founding().text());
    int port = FreePort.pick();
    first = muster.run(line("", port, 0));
    second = muster.command(first.folder(), line("run ", port, 1));
    second.await(
        "its rank", () -> Optional.of(second.output()).filter(all -> all.contains("rank 1 is up")));
  }

  private static String[] line(String command, int port, int rank) {
    var flags = "%s--nnodes 2 --node-rank %d --rdzv-endpoint 127.0.0.1:%d --no-node-trials sh -c";
    return Stream.concat(
            Stream.of(flags.formatted(command, rank, port).split(" ")), Stream.of(RANK))
        .toArray(String[]::new);
  }

  @Test
  void givenSecondNode_whenItsAgentIsKilled_thenAnotherJoinsAndTheRunSucceeds() throws IOException {
    Files.createFile(muster.directory().resolve("mended"));
    ProcessTable.kill(first.agentPid("n1"));

    assertThat(second.awaitExit()).as(second.output()).isZero();
    assertThat(second.output())
        .contains("agent n1 died (exit value 137): restarting it", "the run succeeded");
    assertThat(first.awaitExit()).isZero();
  }

  @Test
  void givenSecondNode_whenItIsTerminated_thenItLeavesWith143AndTheRunStays() {
    ProcessTable.signal(second.pid(), "TERM");

    assertThat(second.awaitExit()).as(second.output()).isEqualTo(143);
    assertThat(first.awaitEvent("node.left").text()).contains("n1");
    assertThat(first.alive()).isTrue();
  }
}
