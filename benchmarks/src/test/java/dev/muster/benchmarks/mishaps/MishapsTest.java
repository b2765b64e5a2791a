package dev.muster.benchmarks.mishaps;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.e2e.Libraries;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** One seed for each recovery level; {@code muster bench mishaps} runs 200. */
@Timeout(900)
@Tag("scripts")
class MishapsTest {
  private static final List<Long> SEEDS = List.of(22L, 33L, 28L, 53L);

  @Test
  void givenRunAtEachLevel_whenItMeetsMishaps_thenNoSavedWorkIsLost(
      @TempDir(cleanup = CleanupMode.ON_SUCCESS) Path folder) throws Exception {
    assumeTrue(TestHosts.missing().isEmpty(), () -> TestHosts.missing().orElseThrow());
    assertThat(SEEDS).map(seed -> Plan.of(seed).setup().level).contains(Setup.Level.values());
    var python = Libraries.frameworks();
    var settings =
        new MishapCampaign.Settings(
            () -> Launch.muster("run"),
            python,
            folder,
            folder.resolve("references"),
            seed -> "./muster bench mishaps --runs 1 --seed " + seed + " --python " + python);

    assertThat(new MishapCampaign(settings, System.out::println).run(SEEDS, 2)).isEmpty();
  }
}
