package dev.muster.worker.runtime;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.local.FromWorker.LossNotFinite;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongToDoubleFunction;
import org.junit.jupiter.api.Test;

/** What is told of a loss that is no number; {@code test_nonfinite_loss.py} has the same. */
class LossWatchTest {
  private static List<LossNotFinite> told(int steps, LongToDoubleFunction loss) {
    var watch = new LossWatch(3);
    var told = new ArrayList<LossNotFinite>();
    for (long step = 1; step <= steps; step++) {
      watch.after(step, loss.applyAsDouble(step)).ifPresent(told::add);
    }
    return told;
  }

  @Test
  void givenNaNFromAStepOn_whenWatched_thenItIsToldAtOnce_andThenSeldom() {
    var told = told(1_000, step -> step < 5 ? 1.0 : Double.NaN);
    assertThat(told.getFirst()).isEqualTo(new LossNotFinite(3, 5, 5, 1, 1, "NaN"));
    assertThat(told)
        .extracting(LossNotFinite::steps)
        .containsExactly(1L, 2L, 4L, 8L, 16L, 32L, 64L, 128L, 256L, 512L);
  }

  @Test
  void givenOneOddStep_whenWatched_thenItAndItsEndAreTold() {
    assertThat(told(1_000, step -> step == 7 ? Double.POSITIVE_INFINITY : 1))
        .containsExactly(
            new LossNotFinite(3, 7, 7, 1, 1, "Infinity"),
            new LossNotFinite(3, 8, 7, 0, 1, "Infinity"));
  }

  @Test
  void givenEverySecondStep_whenWatched_thenAFewOfThemAreTold() {
    assertThat(told(10_000, step -> step % 2 == 0 ? Double.NaN : 1)).hasSizeLessThan(30);
    assertThat(told(10_000, step -> 1)).isEmpty();
  }
}
