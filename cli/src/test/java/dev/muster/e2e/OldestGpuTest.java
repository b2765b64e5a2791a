package dev.muster.e2e;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Recovery in place with PyTorch 2.14 and its ProcessGroupNCCL, on emulated GPUs. */
@Timeout(Await.TEST_SECONDS)
@Tag("versions")
class OldestGpuTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenTheFormerBackend_whenRanksDieInSetUpsDisagreeAndHang_thenNoOtherRankEnds(
      @TempDir Path folder) {
    new GpuMishaps(muster, EmulatedGpus.environment("oldest"), folder).assertRecoveryFromEachKind();
  }
}
