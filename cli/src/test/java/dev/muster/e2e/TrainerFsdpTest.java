package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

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
}
