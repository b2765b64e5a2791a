package dev.muster.benchmarks.overhead;

/**
 * Bytes of anonymous and shared memory; the page cache is not counted.
 *
 * @param needed without the pages that the kernel may take back at once ({@code MADV_FREE})
 */
record Memory(long resident, long needed) {
  static Memory of(long bytes) {
    return new Memory(bytes, bytes);
  }

  Memory minus(Memory other) {
    return new Memory(resident - other.resident, needed - other.needed);
  }

  Memory max(Memory other) {
    return new Memory(Math.max(resident, other.resident), Math.max(needed, other.needed));
  }
}
