package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** {@code muster run} with torchrun's flags on several hosts, each with a line of its own. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class LineOfEachNodeTest {
  /** Runs in the test's folder; its argument tells the nodes' lines apart. */
  private static final String RANK =
      """
      echo "rank $RANK of $WORLD_SIZE, $LOCAL_WORLD_SIZE on node $GROUP_RANK: $1"
      [ -e mended ] && exit 0
      until [ -e fail ] && [ $RANK = 2 ]; do sleep 0.2; done
      exit 7
      """;

  private final String token = Token.founding().text();

  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(3);

  @TempDir Path shared;
  private TestHosts up;

  private record Node(Process process, Path log) {
    String output() throws IOException {
      return Files.readString(log);
    }

    void assertEnds(int exitCode, String... lines) throws Exception {
      assertThat(process.waitFor()).as(output()).isEqualTo(exitCode);
      assertThat(output()).contains(lines);
    }
  }

  private Node start(String host, String flags, String argument) throws IOException {
    var words = new ArrayList<>(List.of("run", "--master-addr", "a", "--max-restarts", "0"));
    words.addAll(List.of(flags.split(" ")));
    words.addAll(List.of("sh", shared.resolve("rank.sh").toString(), argument));
    var log = Files.createTempFile(shared, host, ".log");
    var builder =
        new ProcessBuilder(
            up.command(host, shared, JavaCommand.service(words.toArray(String[]::new))));
    builder.environment().put("MUSTER_TOKEN", token);
    return new Node(builder.redirectErrorStream(true).redirectOutput(log.toFile()).start(), log);
  }

  @Test
  void givenNodesOfUnequalSize_whenARankFailsAndTheRunIsResumed_thenEachNodeFollowsItsLine()
      throws Exception {
    Files.writeString(shared.resolve("rank.sh"), RANK);
    up = hosts.up(List.of(Files.createDirectory(shared.resolve("runs"))), List.of());
    var first = "--nnodes 2 --node-rank 0 --nproc-per-node 1 --run-dir runs/r1";
    var second = "--nnodes 2 --node-rank 1 --nproc-per-node 2";
    final var a = start("a", first, "of a");
    var b = start("b", second, "b's $own");
    var training = "rank 2 of 3, 2 on node 1: b's $own";
    Await.that(
        Await.LONG,
        () -> b.output().contains(training) || !b.process.isAlive() || !a.process.isAlive());
    assertThat(b.output()).as(a.output()).contains(training);

    start("c", "--nnodes 3 --node-rank 2 --elastic", "")
        .assertEnds(2, "--elastic is set on node n2, but unset in the run; --nnodes is 3 on");
    Files.createFile(shared.resolve("fail"));
    a.assertEnds(1, "rank 0 of 3, 1 on node 0: of a");
    b.assertEnds(1, "the run failed (exit code 1): ");
    assertThat(a.output()).containsOnlyOnce("n1 registered").doesNotContain("died");

    Files.createFile(shared.resolve("mended"));
    var again = start("b", second, "again");
    start("a", first + " --resume r1", "of a").assertEnds(0, "rank 0 of 3");
    again.assertEnds(0, "rank 1 of 3, 2 on node 1: again", "the run succeeded");
  }
}
