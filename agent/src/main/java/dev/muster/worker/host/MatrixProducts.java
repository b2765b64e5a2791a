package dev.muster.worker.host;

import java.util.Arrays;

/**
 * Products of matrices of small whole numbers, which are exact: a wrong one is the processor's or
 * the memory's fault. Whether one is right is known without another product (Freivalds).
 */
final class MatrixProducts {
  private static final int SIZE = 160;
  private static final int STEADY = 20; // products since one was clearly faster
  private static final long ENOUGH_NS = 100_000_000;
  private static final long LIMIT_NS = 1_000_000_000;

  private final float[] left = filled(7);
  private final float[] right = filled(11);
  private final float[] product = new float[SIZE * SIZE];
  private final long[] probe = new long[SIZE];
  private final long[] expected; // what the product makes of the probe

  /**
   * The result of a run.
   *
   * @param ns the time of the fastest product, which other load on the host affects least
   * @param right whether all products were correct
   */
  record Outcome(long ns, boolean right) {}

  MatrixProducts() {
    for (int i = 0; i < SIZE; i++) {
      probe[i] = i % 13 + 1;
    }
    expected = times(left, times(right, probe));
  }

  /** Entries from -8 to 7, without a pattern that an error could keep to. */
  private static float[] filled(int seed) {
    var matrix = new float[SIZE * SIZE];
    int state = seed;
    for (int i = 0; i < matrix.length; i++) {
      state = state * 1_103_515_245 + 12_345;
      matrix[i] = (state >>> 20 & 15) - 8;
    }
    return matrix;
  }

  private static long[] times(float[] matrix, long[] vector) {
    var result = new long[SIZE];
    for (int row = 0; row < SIZE; row++) {
      for (int column = 0; column < SIZE; column++) {
        result[row] += (long) matrix[row * SIZE + column] * vector[column];
      }
    }
    return result;
  }

  /**
   * For a tenth of a second, on this thread; longer while they still get faster, as the code is
   * compiled beside them.
   */
  Outcome run() {
    final long startNs = System.nanoTime();
    long bestNs = Long.MAX_VALUE;
    boolean allRight = true;
    long nowNs = startNs;
    int steady = 0;
    while (nowNs - startNs < ENOUGH_NS || steady < STEADY && nowNs - startNs < LIMIT_NS) {
      final long beganNs = System.nanoTime();
      multiply();
      nowNs = System.nanoTime();
      steady = nowNs - beganNs < 0.9 * bestNs ? 0 : steady + 1;
      bestNs = Math.min(bestNs, nowNs - beganNs);
      allRight &= isRight();
    }
    return new Outcome(Math.max(1, bestNs), allRight);
  }

  void multiply() {
    for (int row = 0; row < SIZE; row++) {
      multiplyRow(row * SIZE);
    }
  }

  private void multiplyRow(int row) {
    for (int column = 0; column < SIZE; column++) {
      product[row + column] = 0;
    }
    for (int k = 0; k < SIZE; k++) {
      float factor = left[row + k];
      int from = k * SIZE;
      for (int column = 0; column < SIZE; column++) {
        product[row + column] += factor * right[from + column];
      }
    }
  }

  boolean isRight() {
    return Arrays.equals(times(product, probe), expected);
  }

  /** For tests: one number of the product becomes another. */
  void spoil(int at) {
    product[at]++;
  }
}
