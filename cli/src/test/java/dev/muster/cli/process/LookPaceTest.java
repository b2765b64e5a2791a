package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class LookPaceTest {
  private static final long SECOND = 1_000_000_000L;

  @Test
  void givenNoNews_whenTimePasses_thenLooksAreRare_untilTheNext() {
    var pace = new LookPace(SECOND / 10, SECOND, 0);
    assertThat(LongStream.iterate(0, at -> at < 60 * SECOND, at -> at + pace.pauseNs(at)))
        .hasSize(50 + 55);
    pace.news(60 * SECOND);
    assertThat(pace.pauseNs(61 * SECOND)).isEqualTo(SECOND / 10);
  }

  @Test
  @Timeout(60)
  void givenAnEndlessPause_whenSomeProcessEnds_thenItIsCutShort(@TempDir Path temp)
      throws Exception {
    var interrupts = Interrupts.none();
    var service =
        new MasterService(
            () -> List.of("true"),
            RunFolder.complete(temp).masterLog(),
            new RestartLimit(0),
            interrupts::wake);
    assertThat(interrupts.await(Long.MAX_VALUE)).isZero();
    assertThat(service.alive()).isFalse();
  }
}
