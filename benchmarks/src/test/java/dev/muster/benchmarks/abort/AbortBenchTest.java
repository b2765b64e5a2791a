package dev.muster.benchmarks.abort;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.benchmarks.harness.Wait;
import dev.muster.collectives.shared.SharedMemoryGroups;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Slices of {@code muster bench abort}; how long it takes is for the benchmark. */
@Tag("slow")
class AbortBenchTest {
  private static final long MINUTE_NS = 60_000_000_000L;
  private static final List<String> SIXTH_GENERATION =
      List.of("dp-g6.ctl", "dp-g6-r0.rec", "dp-g6-r0.mem");

  @TempDir Path folder;

  @Test
  void givenRanksInEveryKindOfCall_whenAborted_thenAllReturnAndNothingLeaks() throws IOException {
    int calls = BlockedCall.values().length;
    try (var bench = new AbortBench(new AbortBench.Plan(4, 2, 1, 2 * calls, 7), folder)) {
      var result = bench.run();
      var times = result.times();
      assertThat(times.byMonitor().count()).isPositive();
      assertThat(times.byPeer().count()).isPositive();
      assertThat(times.byMonitor().count() + times.byPeer().count()).isEqualTo(6 * calls);
      assertThat(result.first().rebuilds().count()).isEqualTo(1);
      assertThat(AbortReport.leaks(result)).isEmpty();
    }
    assertThat(names()).isEmpty();
  }

  @Test
  void givenRanksKilledAtRandomMoments_whenRevoked_thenSurvivorsHoldTheCommittedStep()
      throws IOException {
    var plan = new KillCampaign.Plan(8, 3, 11, MINUTE_NS);
    try (var campaign = new KillCampaign(plan, folder)) {
      var result = campaign.run();
      assertThat(result.faults()).as(KillCampaign.replay(plan)).isEmpty();
      assertThat(result.returns().count()).isEqualTo(16);
      assertThat(result.named().values().stream().mapToInt(n -> n).sum()).isEqualTo(2);
      assertThat(result.left()).isEmpty();
    }
    assertThat(names()).isEmpty();
  }

  /** As a run whose processes, agent included, are all killed at once. */
  @Test
  void givenAGroupWhoseProcessesAreAllKilled_whenSwept_thenNothingIsLeft() throws IOException {
    try (var hosts = new RankHosts(folder, 2)) {
      for (int rank = 0; rank < 2; rank++) {
        hosts.all().get(rank).order("join 5 2 %d 1 0 4096".formatted(rank));
      }
      for (var host : hosts.all()) {
        assertThat(host.hear("joined")).hasSize(3);
      }
      hosts.all().get(0).order("join 6 2 0 1 0 4096"); // alone: its data file has a name still
      var wait = Wait.every(Duration.ofMillis(10), Duration.ofMinutes(1));
      assertThat(wait.until(() -> hosts.left().containsAll(SIXTH_GENERATION))).isTrue();
      for (var host : hosts.all()) {
        host.kill();
      }
      assertThat(hosts.left()).contains("dp-g5.ctl", "dp-g5-r1.rec", "dp-g6-r0.mem");
      assertThat(SharedMemoryGroups.sweep(hosts.directory())).isEqualTo(6);
      assertThat(hosts.left()).isEmpty();
    }
    assertThat(names()).isEmpty();
  }

  private List<String> names() throws IOException {
    try (var files = Files.list(folder)) {
      return files.map(f -> f.getFileName().toString()).toList();
    }
  }
}
