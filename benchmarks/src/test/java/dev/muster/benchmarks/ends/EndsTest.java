package dev.muster.benchmarks.ends;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A handful; {@code muster bench ends} plays as many as you like, drawn anew. */
@Timeout(900)
@Tag("recovery")
class EndsTest {
  private static final int ENDS = 2;
  private static final long SEED = 1;

  @Test
  void givenARunThatIsEndedAtRandomMoments_whenResumed_thenNoCommittedStepIsLost()
      throws Exception {
    var ends = new Ends(SEED, "", System.out::println);
    assertThat(ends.play(ENDS)).isZero();
  }
}
