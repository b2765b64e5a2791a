package dev.muster.state.storage;

import java.lang.foreign.MemorySegment;
import java.util.zip.CRC32C;

/**
 * CRC32C of blocks, and of a whole file from the checksums of its blocks, which can therefore be
 * read in any order. The arithmetic is that of zlib's {@code crc32_combine}: polynomials modulo the
 * generator, with the lowest power in the highest bit. Pure.
 */
final class Crc32c {
  private static final int GENERATOR = 0x82f63b78;
  private static final int ONE = 1 << 31;
  private static final int ONE_BYTE = ONE >>> 8;

  private Crc32c() {}

  /** Returns the checksum of less than 2 GiB. */
  static int of(MemorySegment block) {
    var crc = new CRC32C();
    crc.update(block.asByteBuffer());
    return (int) crc.getValue();
  }

  /** Returns the checksum of two blocks end to end. */
  static int combine(int first, int second, long secondBytes) {
    int shifted = first;
    int power = ONE_BYTE;
    for (long rest = secondBytes; rest != 0; rest >>>= 1) {
      if ((rest & 1) != 0) {
        shifted = multiply(shifted, power);
      }
      power = multiply(power, power);
    }
    return shifted ^ second;
  }

  private static int multiply(int one, int other) {
    int product = 0;
    int term = other;
    for (int bits = one; bits != 0; bits <<= 1) {
      product ^= term & bits >> 31;
      term = term >>> 1 ^ GENERATOR & -(term & 1);
    }
    return product;
  }
}
