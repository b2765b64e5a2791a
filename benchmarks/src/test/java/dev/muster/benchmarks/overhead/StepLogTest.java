package dev.muster.benchmarks.overhead;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class StepLogTest {
  private static final long SECOND = 1_000_000_000;
  private final StepLog log = new StepLog();

  private void add(int step, int first, int second) {
    log.add(0, step, first * SECOND);
    log.add(1, step, second * SECOND);
  }

  @Test
  void stepEndsWithItsSlowestRankAndLeavesOutThePause() {
    add(1, 1, 1);
    add(2, 11, 12);
    add(3, 15, 14);
    assertThat(log.secondsAfter(1, 10 * SECOND)).containsExactly(2.0, 3.0);
  }

  @Test
  void recoveryIncludesTheStepsThatAreRedone() {
    IntStream.rangeClosed(1, 5).forEach(step -> add(step, step, step));
    IntStream.rangeClosed(4, 7).forEach(step -> add(step, 10 + step, 11 + step));
    assertThat(log.recovery(5, 6 * SECOND, 2)).isEqualTo(new StepLog.Recovery(11, 2));
  }

  @Test
  void stepOfTheSurvivorAloneIsNoRecoveryUnlessTheJobShrinks() {
    add(1, 1, 1);
    log.add(0, 2, 3 * SECOND);
    add(3, 9, 9);
    assertThat(log.recovery(1, 2 * SECOND, 2)).isEqualTo(new StepLog.Recovery(7, 0));
    assertThat(log.recovery(1, 2 * SECOND, 1)).isEqualTo(new StepLog.Recovery(1, 0));
  }
}
