package dev.muster.master.account;

import static org.assertj.core.api.Assertions.assertThat;

import java.math.BigInteger;
import org.junit.jupiter.api.Test;

/** Sums beyond 64 bits. */
class GpuTimeTest {
  @Test
  void givenAHundredThousandGpusForYears_whenSummed_thenNothingOverflows() {
    var time = new GpuTime();
    var expected = BigInteger.ZERO;
    for (long year = 1; year <= 5; year++) {
      long ns = 365L * 86_400 * 1_000_000_000L + year;
      time.add(100_000, ns);
      time.subtract(99, year);
      expected =
          expected
              .add(BigInteger.valueOf(100_000).multiply(BigInteger.valueOf(ns)))
              .subtract(BigInteger.valueOf(99 * year));
    }
    assertThat(time.value()).isEqualTo(expected);
  }
}
