package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.JobSpecReader;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ScriptAccessTest {
  @TempDir Path folder;

  @Test
  void givenKeyOfKilledRun_whenWorkerStarts_thenItGetsTheKeyOfThisRun() throws Exception {
    var file = Files.writeString(folder.resolve("n0.key"), "ab".repeat(32));
    var network = new RankNetwork(InetAddress.getLoopbackAddress(), "cd".repeat(32), null);
    var plain = Map.of("muster.worker.managed", "false", "muster.worker.command", "[true]");
    var worker = JobSpecReader.read(List.of(), plain).job().worker();

    try (var access = new ScriptAccess(network, file)) {
      assertThat(access.variables(worker)).containsEntry("MUSTER_KEY_FILE", file.toString());
      assertThat(file).hasContent(network.key());
    }
  }
}
