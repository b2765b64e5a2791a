package dev.muster.benchmarks.gangs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.muster.cli.hosts.TestHosts;
import java.nio.file.Path;
import java.util.ArrayList;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

@Tag("hosts")
@Timeout(600)
@Isolated("ten JVMs share the cores")
class GangHostsTest {
  @Test
  void givenThreeHostsAndTwoClients_whenAHostLosesPowerAndReturns_thenTrainingIsThatOfOneProcess(
      @TempDir(cleanup = CleanupMode.ON_SUCCESS) Path folder) throws Exception {
    assumeTrue(TestHosts.missing().isEmpty(), () -> TestHosts.missing().orElseThrow());
    var lines = new ArrayList<String>();

    boolean held = new GangHosts(folder, 0, 0, lines::add).runMuster();

    assertThat(held).as("%s; see %s", lines, folder).isTrue();
    assertThat(lines).anyMatch(line -> line.contains("pipelined steps"));
  }
}
