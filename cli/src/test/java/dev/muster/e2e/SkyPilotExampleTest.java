package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.protocol.tls.Token;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Runs the example's {@code run} section on each node as SkyPilot would, without SkyPilot. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class SkyPilotExampleTest {
  private static final Path EXAMPLES = Path.of(System.getProperty("muster.home"), "examples");

  @RegisterExtension final HostsOfTest hostsOfTest = new HostsOfTest(2);

  @Test
  void givenItsVariables_whenTheTaskRunsOnTwoNodes_thenBothSucceed(@TempDir Path temp)
      throws Exception {
    var work = Files.createDirectory(temp.resolve("sky_workdir"));
    var hosts = hostsOfTest.up(List.of(work), List.of());
    var shell = new HostShell(hosts, work, temp.resolve("home"), temp);
    shell.install(temp.resolve("home"), "same");
    shell.environment.put("PYTHON_EXEC", Torch.quickest());
    shell.environment.put("MUSTER_TOKEN", Token.founding().text());
    shell.environment.put("CHECKPOINTS", temp.resolve("bucket").toString());
    shell.environment.put("EPOCHS", "1");
    shell.environment.put("SKYPILOT_NUM_NODES", "2");
    shell.environment.put("SKYPILOT_NUM_GPUS_PER_NODE", "1");
    var section = Files.readString(EXAMPLES.resolve("skypilot/task.yaml")).split("\nrun: \\|\n")[1];
    var nodes = new ArrayList<HostShell.Typed>();
    for (var host : hosts.names()) {
      Files.copy(
          EXAMPLES.resolve("pytorch/elastic_ddp.py"),
          hosts.disk(host, work).resolve("elastic_ddp.py"));
      shell.environment.put("SKYPILOT_NODE_RANK", "" + nodes.size());
      nodes.add(shell.start(host, section.stripIndent()));
    }
    for (var node : nodes) {
      assertThat(node.ends(0)).contains("succeeded");
    }
  }
}
