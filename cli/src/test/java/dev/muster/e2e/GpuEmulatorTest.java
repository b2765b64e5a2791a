package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The emulator's own tests: those of Muster on it mean nothing unless it behaves as described. */
@Timeout(Await.TEST_SECONDS)
@Tag("gpus")
class GpuEmulatorTest {
  @Test
  void givenTheEmulator_whenItsTestsRun_thenAllPass() throws Exception {
    var environment = EmulatedGpus.environment();
    var builder =
        new ProcessBuilder(
                environment.getOrDefault("PYTHON_EXEC", System.getenv("PYTHON_EXEC")),
                "-m",
                "pytest",
                "-q",
                "-p",
                "no:cacheprovider")
            .directory(EmulatedGpus.FOLDER.toFile())
            .redirectErrorStream(true);
    builder.environment().putAll(environment);
    var process = builder.start();
    try {
      var output = new String(process.getInputStream().readAllBytes());
      assertThat(process.waitFor()).as(output).isZero();
    } finally {
      process.destroyForcibly();
    }
  }
}
