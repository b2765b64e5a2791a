package dev.muster.os;

import static dev.muster.os.SignalBurst.Request.AGAIN;
import static dev.muster.os.SignalBurst.Request.FIRST;
import static dev.muster.os.SignalBurst.Request.SAME;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SignalBurstTest {
  private static final long SECOND = 1_000_000_000L;

  @Test
  void givenSignalsThatComeTogether_whenOneComesLater_thenOnlyThatAsksAgain() {
    var burst = new SignalBurst();
    long start = -5 * SECOND; // System.nanoTime may be below 0
    assertThat(burst.next(start)).isEqualTo(FIRST);
    assertThat(burst.next(start)).isEqualTo(SAME);
    assertThat(burst.next(start + SECOND)).isEqualTo(SAME);
    assertThat(burst.next(start + 2 * SECOND)).isEqualTo(AGAIN);
  }
}
