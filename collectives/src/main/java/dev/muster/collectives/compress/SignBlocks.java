package dev.muster.collectives.compress;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.MemorySegment;

/**
 * Vectors of which each element is a sign, and each block has one size: 1.06 bits an element. The
 * size is such that the block is as long as the vector it stands for. The mean size would be nearer
 * to it, but shorter: what ranks make of each other's moments would shrink at each step.
 */
final class SignBlocks {
  /** Elements that share a size. */
  static final int ELEMENTS = 1024;

  /** The bytes of an encoded block: its padded scale, then its sign bits. */
  static final int BYTES = Long.BYTES + ELEMENTS / Byte.SIZE;

  private static final int SIGN = 1 << 31;

  /** Other processors may lack instructions between masks and bits; then vectors are slower. */
  private static final boolean VECTORS =
      "amd64".equals(System.getProperty("os.arch"))
          && ModuleLayer.boot().findModule("jdk.incubator.vector").isPresent();

  private SignBlocks() {}

  static long count(long elements) {
    return Math.ceilDiv(elements, ELEMENTS);
  }

  /**
   * Encodes a block and leaves the quantization error in {@code values}.
   *
   * @param count the number of values, at most {@link #ELEMENTS}
   */
  static void write(float[] values, int count, MemorySegment blocks, long block) {
    final float size = (float) Math.sqrt(squares(values, count) / count);
    final long at = block * BYTES;
    blocks.set(JAVA_FLOAT, at, size);
    for (int from = 0; from < ELEMENTS; from += Long.SIZE) {
      long signs =
          VECTORS && from + Long.SIZE <= count
              ? VectorSigns.take(values, from, size)
              : takeSigns(values, from, Math.min(count, from + Long.SIZE), size);
      blocks.set(JAVA_LONG, at + Long.BYTES + from / Byte.SIZE, signs);
    }
  }

  /** Returns those of up to 64 values, and takes {@code size} with its sign from each. */
  static long takeSigns(float[] values, int from, int to, float size) {
    final int bits = Float.floatToRawIntBits(size);
    long signs = 0;
    for (int i = from; i < to; i++) {
      int sign = Float.floatToRawIntBits(values[i]) & SIGN; // no branch: it is never foreseen
      signs |= (long) (sign >>> 31) << (i - from);
      values[i] -= Float.intBitsToFloat(bits | sign);
    }
    return signs;
  }

  /** Their sum. Four, as one would wait for itself at every element. */
  private static double squares(float[] values, int count) {
    double a = 0;
    double b = 0;
    double c = 0;
    double d = 0;
    int i = 0;
    for (; i + 4 <= count; i += 4) {
      a += (double) values[i] * values[i];
      b += (double) values[i + 1] * values[i + 1];
      c += (double) values[i + 2] * values[i + 2];
      d += (double) values[i + 3] * values[i + 3];
    }
    for (; i < count; i++) {
      a += (double) values[i] * values[i];
    }
    return a + b + c + d;
  }

  /** Adds a block to values. */
  static void add(MemorySegment blocks, long block, float[] values, int count) {
    final long at = block * BYTES;
    final float size = blocks.get(JAVA_FLOAT, at);
    for (int from = 0; from < count; from += Long.SIZE) {
      long signs = blocks.get(JAVA_LONG, at + Long.BYTES + from / Byte.SIZE);
      if (VECTORS && from + Long.SIZE <= count) {
        VectorSigns.add(values, from, size, signs);
      } else {
        addSigns(values, from, Math.min(count, from + Long.SIZE), size, signs);
      }
    }
  }

  /** Adds {@code size} with one of the signs to each of up to 64 values. */
  static void addSigns(float[] values, int from, int to, float size, long signs) {
    final int bits = Float.floatToRawIntBits(size);
    for (int i = from; i < to; i++) {
      int sign = (int) (signs >>> (i - from)) << 31; // the lowest bit becomes that of a float
      values[i] += Float.intBitsToFloat(bits | sign);
    }
  }
}
