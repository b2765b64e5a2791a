package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.message.ToMaster.Gpu;
import org.junit.jupiter.api.Test;

/** Answers as nvidia-smi gives them, and lines of the kernel's log. */
class GpusTest {
  private static final String TWO =
      """
      0, 00000000:1B:00.0, 97, 61, 143771, 90112, 0, NVIDIA H200
      1, 00000000:3B:00.0, [N/A], 38, 143771, 0, [N/A], NVIDIA H200, spare
      """;

  @Test
  void givenTwoGpus_whenOneHasFailed_thenItsNewestErrorIsKnownByItsPlace() {
    var log =
        """
        [ 1.0] NVRM: Xid (PCI:0000:3b:00): 31, pid=7, name=python
        [ 2.0] NVRM: Xid (PCI:0000:3b:00): 79, GPU has fallen off the bus.
        """;
    assertThat(Gpus.parse(TWO, log))
        .containsExactly(
            new Gpu(0, "NVIDIA H200", 0.97, 61, 143_771L << 20, 90_112L << 20, 0, 0),
            new Gpu(1, "NVIDIA H200, spare", Double.NaN, 38, 143_771L << 20, 0, -1, 79));
  }

  @Test
  void givenSomethingElse_whenParsed_thenThereIsNone() {
    assertThat(Gpus.parse("No devices were found\n", "")).isEmpty();
    assertThat(Gpus.parse("", "")).isEmpty();
  }
}
