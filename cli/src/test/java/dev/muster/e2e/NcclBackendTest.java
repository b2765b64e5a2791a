package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** What Muster assumes of the NCCL backend of today's PyTorch, on emulated GPUs. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class NcclBackendTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @TempDir Path folder;

  @Test
  void givenTodaysBackend_whenRanksDieInSetUpsDisagreeAndHang_thenNoOtherRankEnds() {
    new GpuMishaps(muster, EmulatedGpus.environment(), folder).assertRecoveryFromEachKind();
  }

  @Test
  void givenRenamedPrivateName_whenRankIsKilled_thenOneLineSaysSoAndAllRanksRestart()
      throws IOException {
    var emulator = EmulatedGpus.environment();
    var mishaps = new GpuMishaps(muster, emulator, folder);
    var site = muster.directory().resolve("site-packages");
    new RenamedLibrary(Libraries.python("pytorch"), "torch", site)
        .rename("_new_group_with_tag", "distributed/distributed_c10d.py");
    muster.environment(
        "PYTHONPATH", site + File.pathSeparator + Path.of("..", "python").toAbsolutePath());
    var run = mishaps.train(2, "", "--fail", "rank=1@step=6");
    assertThat(run.output())
        .containsOnlyOnce("has no _new_group_with_tag")
        .contains("restarted as a whole", "PROCESS since generation")
        .doesNotContain("PROCESS since generation 1");
  }
}
