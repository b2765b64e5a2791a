package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.util.Arrays;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Trainer with FSDP2 recovers in place, on emulated GPUs. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class TrainerFsdpTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenShardedModel_whenEachRankDies_thenTheOtherStaysAndItEndsAsUnderTorchrun() {
    var runs =
        new FrameworkRuns(muster, "trainer_fsdp.py")
            .onEmulatedGpus()
            .flags("-Dmuster.checkpoint.memory-every=2");

    var run = runs.elastic("1@computing-4", "0@step=8");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 2);
    assertThat(runs.processesOf(0).size() + runs.processesOf(1).size()).isEqualTo(4);
    assertThat(run.output()).doesNotContain("does not recover in place");
  }

  /** The first kill comes before any snapshot, so training starts again at step 0. */
  @ParameterizedTest
  @RoutineCases(1)
  @ValueSource(strings = {"whole", "efficient"})
  void givenBf16Model_whenRanksDie_thenNoRecoveryAllocatesMoreThanShards(String loading) {
    var runs =
        new FrameworkRuns(muster, "trainer_fsdp_memory.py", loading)
            .onEmulatedGpus()
            .flags("-Dmuster.checkpoint.memory-every=4");

    var run = runs.elastic("0@computing-3", "0@computing-6");

    runs.assertSameAsTorchrun(run);
    assertThat(run.output()).doesNotContain("does not recover in place");
    // With cpu_ram_efficient_loading, a start at step 0 is Accelerate's own: rank 0 sends the
    // model.
    var isEfficient = loading.equals("efficient");
    assertThat(runs.processesOf(1)).hasSize(isEfficient ? 2 : 1);
    var shardings = runs.lines("sharding.log");
    assertThat(shardings).hasSize(6);
    for (var line : shardings.subList(isEfficient ? 4 : 0, 6)) {
      var percentOfModel = Arrays.stream(line.split(" ")).map(Integer::valueOf).toList();
      assertThat(percentOfModel).as("on the host and the GPU").allMatch(percent -> percent < 70);
    }
  }
}
