package dev.muster.trainer.optimizer;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import java.lang.foreign.MemorySegment;

/** Sums of {@code float32} elements of native memory, in strips as {@link AdamW} has them. */
final class FloatSums {
  private static final int STRIP = 4096;

  private FloatSums() {}

  /** {@code to += from}. */
  static void add(MemorySegment from, MemorySegment to) {
    sum(to, 1, from, 0, from, to);
  }

  /** {@code to = from + factor × more}. */
  static void sum(MemorySegment from, float factor, MemorySegment more, MemorySegment to) {
    sum(from, factor, more, 0, more, to);
  }

  /** {@code to = from + first × one + second × other}; any of them may be the same memory. */
  static void sum(
      MemorySegment from,
      float first,
      MemorySegment one,
      float second,
      MemorySegment other,
      MemorySegment to) {
    var a = new float[STRIP];
    var b = new float[STRIP];
    var c = new float[STRIP];
    for (long at = 0; at < to.byteSize(); at += STRIP * Float.BYTES) {
      int count = (int) Math.min(STRIP, (to.byteSize() - at) / Float.BYTES);
      MemorySegment.copy(from, JAVA_FLOAT, at, a, 0, count);
      MemorySegment.copy(one, JAVA_FLOAT, at, b, 0, count);
      MemorySegment.copy(other, JAVA_FLOAT, at, c, 0, count);
      for (int i = 0; i < count; i++) {
        a[i] += first * b[i] + second * c[i];
      }
      MemorySegment.copy(a, 0, to, JAVA_FLOAT, at, count);
    }
  }
}
