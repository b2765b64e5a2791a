package dev.muster.state.storage;

import java.util.List;

/**
 * A tensor of a file.
 *
 * @param shape of the array in the file; empty for a scalar
 */
public record TensorSpec(String name, ElementType type, List<Long> shape) {
  public TensorSpec {
    shape = List.copyOf(shape);
    for (long length : shape) {
      if (length < 0) {
        throw new IllegalArgumentException(
            "negative length in a shape: tensor=" + name + " shape=" + shape);
      }
    }
  }

  /**
   * @throws ArithmeticException more than a long counts
   */
  public long sizeBytes() {
    return Math.multiplyExact(Box.product(lengths()), type.sizeBytes());
  }

  /** The shape, without a stream: an agent calls this for each tensor while a rank waits. */
  long[] lengths() {
    long[] lengths = new long[shape.size()];
    for (int d = 0; d < lengths.length; d++) {
      lengths[d] = shape.get(d);
    }
    return lengths;
  }
}
