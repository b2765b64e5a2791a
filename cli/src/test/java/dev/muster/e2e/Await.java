package dev.muster.e2e;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;

/**
 * Waits for something that only files and process tables tell, by looking again and again until a
 * deadline.
 */
public final class Await {
  /**
   * Of any test of real runs. It ends what hangs and says nothing of speed: on a busy machine a
   * sound test takes minutes.
   */
  static final int TEST_SECONDS = 900;

  /** Of one wait; shorter, so that a failure names what did not come. */
  static final Duration LONG = Duration.ofSeconds(TEST_SECONDS / 3);

  /** Between looks for what passes quickly, such as a phase of a step. */
  static final Duration OFTEN = Duration.ofMillis(2);

  /** Between looks that parse files: they take the cores from the processes they look at. */
  static final Duration SELDOM = Duration.ofMillis(20);

  private Await() {}

  /** A look that may fail; empty or false means not yet. */
  public interface Look<T> {
    T look() throws Exception;
  }

  /**
   * The first value that is there, or empty when the time is over. Looks once more after the
   * deadline.
   */
  static <T> Optional<T> value(Duration limit, Look<Optional<T>> look) {
    return value(limit, SELDOM, look);
  }

  /** The same with this pause between two looks. */
  static <T> Optional<T> value(Duration limit, Duration pause, Look<Optional<T>> look) {
    long deadline = System.nanoTime() + limit.toNanos();
    while (true) {
      boolean last = System.nanoTime() - deadline >= 0;
      var value = once(look);
      if (value.isPresent() || last) {
        return value;
      }
      LockSupport.parkNanos(pause.toNanos());
    }
  }

  /** Whether it came true in time. */
  public static boolean that(Duration limit, Look<Boolean> look) {
    return value(limit, () -> look.look() ? Optional.of(true) : Optional.empty()).isPresent();
  }

  private static <T> T once(Look<T> look) {
    try {
      return look.look();
    } catch (Exception e) {
      throw new AssertionError("cannot look: " + e, e);
    }
  }
}
