package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** {@code muster check --self-test} on two emulated GPUs, sound or with a planted fault. */
@Timeout(900)
@Tag("gpus")
class SelfTestTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @BeforeEach
  void emulate() {
    EmulatedGpus.environment().forEach(muster::environment);
    muster.environment("GPU_EMULATOR_DEVICES", "2");
  }

  private Path file(String name) {
    return muster.directory().resolve(name);
  }

  private String check(int exitCode, String parts) {
    var check =
        muster.command(
            new RunFolder(file(ProcessTable.unique("none"))),
            "check",
            "--self-test" + parts,
            "--checkpoints=saved",
            "--report=report.txt");
    assertThat(check.awaitExit()).as(check::output).isEqualTo(exitCode);
    System.out.println(check.output());
    return check.output();
  }

  @Test
  void givenSoundGpus_thenEachPartPassesAndOnlyTheReportIsLeft() {
    assertThat(check(0, ""))
        .containsPattern("ok +all-reduce +nccl on 2 ranks .* GB/s")
        .containsPattern("ok +pinning .* GB/s")
        .containsPattern("ok +side stream .* ms per GB")
        .containsPattern("ok +graphs ")
        .containsPattern("direct I/O ")
        .containsPattern("ok +in place .* rebuilt their group")
        .containsPattern("ok +rollback .* rebuilt their group")
        .containsPattern("ok +from memory ")
        .containsPattern("ok +own checkpoint .* [34] steps redone");
    assertThat(file("report.txt")).content().contains("side stream", "### rollback", "SIGKILL");
    assertThat(file("saved")).isEmptyDirectory();
  }

  @ParameterizedTest
  @CsvSource({
    "DEFECTS, pinning, probes, pinning +rank .: cudaHostRegister has failed",
    "DEFECTS, copies, probes, side stream +rank .: .* differs from the state",
    "DEFECTS, graphs, probes, graphs +rank .: the replays",
    "ABORT_MS, 600000, in-place, in place +rank 0 lost its process too"
  })
  void givenPlantedFault_thenItIsNamed(String setting, String value, String part, String row) {
    muster.environment("GPU_EMULATOR_" + setting, value);
    assertThat(check(1, "=" + part)).containsPattern("fail +" + row).contains("not ready");
  }
}
