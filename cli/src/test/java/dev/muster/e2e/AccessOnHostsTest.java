package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** What elastic ranks expose when their run spans hosts. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class AccessOnHostsTest {
  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(2);

  private final Token token = Token.founding();
  @TempDir private Path shared;

  @Test
  void givenElasticRanksOnTwoHosts_whenRankZeroIsReplaced_thenEachListensOnItsHostAddressOnly()
      throws Exception {
    final var python = Torch.current(); // the gloo of 1.13 stops listening once connected
    var runs = Files.createDirectory(shared.resolve("runs"));
    var up = hosts.up(List.of(runs), List.of());
    var job = "--elastic --workers 2 --spares 0 --no-node-trials";
    var master =
        start(
            up,
            "a",
            "master",
            "master --listen a:7400 --run-dir %s/r1 --checkpoints %s/saved %s %s %s %s/killed"
                .formatted(runs, shared, job, python, Torch.script("listeners.py"), shared));
    for (var host : up.names()) {
      start(up, host, host, "agent --join a:7400 --slots 1");
    }
    assertThat(master.waitFor()).as(log("master")).isZero();
    assertThat(log("master")).doesNotContain("mu1.");
    for (var host : up.names()) {
      assertThat(log(host).lines().filter(line -> line.contains("listens on [")))
          .as(log(host))
          .hasSizeGreaterThanOrEqualTo(2)
          .allMatch(line -> line.endsWith("['" + TestHosts.address(host) + "'], token False"));
    }
  }

  private Process start(TestHosts up, String host, String log, String line) throws IOException {
    var builder =
        new ProcessBuilder(up.command(host, shared, JavaCommand.service(line.split(" "))))
            .redirectErrorStream(true)
            .redirectOutput(shared.resolve(log + ".log").toFile());
    builder.environment().put("MUSTER_TOKEN", token.text());
    return builder.start();
  }

  private String log(String name) throws IOException {
    return Files.readString(shared.resolve(name + ".log"));
  }
}
