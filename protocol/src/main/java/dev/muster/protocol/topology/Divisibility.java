package dev.muster.protocol.topology;

/** Whether ranks can be cut into equal parts, and what would fit when they cannot. */
final class Divisibility {
  private Divisibility() {}

  /**
   * The other factor.
   *
   * @param parts the product of {@code degrees}
   * @param degrees for the message, such as {@code tp 2 × pp 4}
   * @throws IllegalArgumentException it does not divide
   */
  static int of(int ranks, long parts, String degrees) {
    if (ranks < 1 || ranks % parts != 0) {
      long below = ranks / parts * parts;
      throw new IllegalArgumentException(
          "%d ranks cannot be cut into %s, which takes a multiple of %d; %s would do"
              .formatted(
                  ranks, degrees, parts, below > 0 ? below + " or " + (below + parts) : parts));
    }
    return (int) (ranks / parts);
  }

  static void positive(String name, int degree) {
    if (degree < 1) {
      throw new IllegalArgumentException("a degree is at least 1: %s=%d".formatted(name, degree));
    }
  }
}
