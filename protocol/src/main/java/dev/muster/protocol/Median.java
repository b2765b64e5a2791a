package dev.muster.protocol;

import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;

/**
 * The median, in three definitions that differ only for an even number of values. For 1, 2, 3, 4,
 * {@code of} gives 2.5, {@code lower} 2 and {@code upper} 3. The values may be in any order and are
 * not modified; there must be at least one.
 */
public final class Median {
  private Median() {}

  /** The middle value, or the mean of the two middle values. */
  public static double of(double[] values) {
    return of(Arrays.stream(values).boxed().toList());
  }

  /** The middle value, or the mean of the two middle values. */
  public static double of(Collection<Double> values) {
    return (lower(values) + upper(values)) / 2;
  }

  /** The middle value, or the smaller of the two middle values. */
  public static <T extends Comparable<T>> T lower(Collection<T> values) {
    return values.stream().sorted().toList().get((values.size() - 1) / 2);
  }

  /** The middle value, or the larger of the two middle values. */
  public static double upper(double[] values) {
    return upper(Arrays.stream(values).boxed().toList());
  }

  /** The middle value, or the larger of the two middle values. */
  public static <T extends Comparable<T>> T upper(Collection<T> values) {
    return upper(values, Comparator.naturalOrder());
  }

  /** The middle element, or the later of the two middle elements; ties keep their order. */
  public static <T> T upper(Collection<T> values, Comparator<? super T> order) {
    return values.stream().sorted(order).toList().get(values.size() / 2);
  }
}
