package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.worker.agent.AgentEvent;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(60)
class MemoryPlanTest {
  @ParameterizedTest
  @CsvSource({
    "2, 900, 900, false, 2, nothing",
    "1, 100, 900, false, 1, nothing",
    "2, 199, 900, true, 1, second copy",
    "2, -50, 900, true, 0, raise the memory limit",
    "2, 900, 199, false, 1, enlarge /dev/shm",
    "2, 150, 64, false, 0, go to disk",
  })
  void givenStateOf100Bytes_whenPlanned_thenOnlyWhatHelpsIsGivenUp(
      int wanted, long memory, long shared, boolean spare, int copies, String notice) {
    var plan = new MemoryPlan(100, wanted, memory, shared);
    assertThat(plan.givesUpSpare()).isEqualTo(spare);
    assertThat(plan.copies()).isEqualTo(copies);
    assertThat(plan.notice().orElse("nothing")).contains(notice);
  }

  @ParameterizedTest
  @CsvSource({"199, 0", "200, 1", "300, 2"})
  void givenSnapshotsOnDisk_whenPlanned_thenOneSaveOfTheScriptStillFits(long usable, int copies) {
    assertThat(new MemoryPlan(100, 2, 0, 0).copiesOnDisk(usable)).isEqualTo(copies);
  }

  @ParameterizedTest
  @CsvSource({"64, 64", "1024, 512", "65536, 8192", "1048576, 16384"})
  void givenSharedMemoryOfSomeMebibytes_thenLoaderWorkersKeepTheirPart(long total, long left) {
    assertThat(LoaderRoom.reserveBytes(total << 20)).isEqualTo(left << 20);
  }

  @Test
  void givenMemoryThatShrinks_whenBelowTheReserve_thenTheSpareIsGivenUp() throws Exception {
    var available = List.of(300_000_000L, 200_000_000L).iterator();
    var events = new LinkedBlockingQueue<AgentEvent>();
    try (var timer = Executors.newSingleThreadScheduledExecutor()) {
      new NodeMemory(available::next, List::of, List::of, events::add).watch(timer);
      assertThat(events.take()).isEqualTo(new AgentEvent.MemoryShort("200 MB are available"));
    }
  }
}
