package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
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

/** {@code muster check --self-test} on two hosts without GPUs. */
@Timeout(900)
@Tag("hosts")
class SelfTestOnHostsTest {
  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(2);
  @TempDir Path shared;
  private TestHosts up;

  private String check(String parts) throws IOException, InterruptedException {
    var log = shared.resolve("output.log");
    var nodes = new ArrayList<Process>();
    for (var host : up.names()) {
      var line =
          "check --self-test%s --name t --nnodes 2 --node-rank %d --checkpoints saved"
              .formatted(parts, nodes.size());
      var builder =
          new ProcessBuilder(up.command(host, shared, JavaCommand.service(line.split(" "))));
      builder.environment().put("PYTHON_EXEC", Libraries.python("pytorch"));
      builder
          .redirectErrorStream(true)
          .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
      nodes.add(builder.start());
    }
    for (var node : nodes) {
      assertThat(node.waitFor()).as(Files.readString(log)).isZero();
    }
    System.out.println(Files.readString(log));
    return Files.readString(log);
  }

  @Test
  void givenSoundHosts_thenEachPartPasses() throws Exception {
    up = hosts.up(List.of(), List.of());
    assertThat(check(""))
        .containsPattern("ok +all-reduce +gloo on 2 ranks")
        .containsPattern("ok +network .* GB/s by TCP over ")
        .containsPattern("ok +copies +step \\d+ of generation \\d+ has 2 copies")
        .containsPattern("(?s)ok +in place .*ok +rollback .*ok +from memory .*ok +own checkpoint ")
        .contains("b: ready");
    assertThat(shared.resolve("saved")).isEmptyDirectory();
  }

  @Test
  void givenLocationWithoutDirectIoOnOneHost_thenThatHostIsNamed() throws Exception {
    var saved = Files.createDirectory(shared.resolve("saved"));
    up = hosts.up(List.of(), List.of());
    up.sh("b", "bindfs %1$s %1$s >/dev/null 2>&1".formatted(saved));
    assertThat(check("=probes")).containsPattern("b: warn +direct I/O +not available in /");
  }
}
