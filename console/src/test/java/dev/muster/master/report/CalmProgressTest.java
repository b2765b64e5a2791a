package dev.muster.master.report;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunState;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class CalmProgressTest {
  private final CalmProgress calm = new CalmProgress();

  private boolean isDue(long beat, int spares) {
    var now =
        RunFixtures.calmProgress(
            RunState.RUNNING, "", 1, beat, 999, 1, 1, "", 2, 2, spares, 0, 0, List.of());
    return calm.isDue(now, beat * 500_000_000L);
  }

  @Test
  void givenOnlyNewSteps_whenPublished_thenEveryThirdIsWritten_andNewsAtOnce() {
    assertThat(LongStream.range(0, 20).filter(beat -> isDue(beat, 0))).hasSize(20);
    assertThat(LongStream.range(20, 50).filter(beat -> isDue(beat, 0))).hasSize(10);
    assertThat(isDue(50, 1)).isTrue();
  }
}
