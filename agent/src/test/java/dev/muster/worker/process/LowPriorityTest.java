package dev.muster.worker.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class LowPriorityTest {
  @BeforeEach
  void requireAutogroups() {
    assumeTrue(Files.exists(Path.of("/proc/self/autogroup")), "no autogroups in this kernel");
  }

  @Test
  void givenNoSessionYet_whenLowered_thenOnlyItsLaterSessionYields_untilTheEnd() throws Exception {
    var process = new ProcessBuilder("sh", "-c", "read go; exec setsid sleep 60").start();
    try {
      final var low = new LowPriority(process.pid());
      assertThat(Priorities.isLow(process.pid())).isFalse();
      process.getOutputStream().close();
      Priorities.await(() -> Priorities.isLow(process.pid()));
      low.end();
      Priorities.await(() -> !Priorities.isLow(process.pid()));
    } finally {
      process.destroyForcibly();
    }
  }

  @Test
  void givenNoPrivileges_whenLowered_thenTheUsualPriorityComesBack() throws Exception {
    assumeTrue("root".equals(System.getProperty("user.name")), "needs root to drop privileges");
    var process =
        new ProcessBuilder(
                "setpriv",
                "--bounding-set=-sys_nice,-sys_admin",
                "--inh-caps=-all",
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path"),
                LowPriorityTest.class.getName())
            .redirectErrorStream(true)
            .start();
    try {
      assertThat(process.waitFor())
          .as(new String(process.getInputStream().readAllBytes()))
          .isZero();
    } finally {
      process.destroyForcibly();
    }
  }

  void main() throws Exception {
    givenNoSessionYet_whenLowered_thenOnlyItsLaterSessionYields_untilTheEnd();
  }
}
