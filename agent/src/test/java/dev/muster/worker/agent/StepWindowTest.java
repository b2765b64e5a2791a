package dev.muster.worker.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;

class StepWindowTest {
  @Test
  void givenRandomDurations_whenAdded_thenItHasThePercentileOfTheNewest() {
    long[] all = new Random(1).longs(500, 1, 200).toArray();
    var window = new StepWindow();
    for (int count = 1; count <= all.length; count++) {
      window.add(all[count - 1]);
      long[] sorted = Arrays.stream(all, Math.max(0, count - 128), count).sorted().toArray();
      long expected = count < 3 ? 0 : sorted[(int) Math.ceil(sorted.length * 0.99) - 1];
      assertThat(window.p99Ns()).isEqualTo(expected);
    }
  }
}
