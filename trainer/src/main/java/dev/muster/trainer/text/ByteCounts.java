package dev.muster.trainer.text;

/**
 * How often each byte, and each pair of neighbours, occurs in a text. Of a long one only pieces at
 * equal distances are counted.
 *
 * @param bytes by byte
 * @param pairs by byte and the one after it
 * @param countedBytes sum of {@code bytes}
 * @param whole false: pieces
 */
record ByteCounts(long[] bytes, long[][] pairs, long countedBytes, boolean whole) {
  static final int VALUES = 256;

  /** Texts up to here are counted whole. */
  private static final long WHOLE_BYTES_MAX = 64L << 20;

  private static final int PIECE_BYTES = 1 << 16;
  private static final int PIECES = 256;

  static ByteCounts of(Text text) {
    return of(text, WHOLE_BYTES_MAX);
  }

  static ByteCounts of(Text text, long wholeBytesMax) {
    var counts = new ByteCounts(new long[VALUES], new long[VALUES][VALUES], 0, true);
    long size = text.sizeBytes();
    if (size > wholeBytesMax) {
      long distance = (size - PIECE_BYTES) / (PIECES - 1);
      for (int i = 0; i < PIECES; i++) {
        counts.count(text, i * distance, i * distance + PIECE_BYTES);
      }
      return new ByteCounts(counts.bytes, counts.pairs, (long) PIECES * PIECE_BYTES, false);
    }
    counts.count(text, 0, size);
    return new ByteCounts(counts.bytes, counts.pairs, size, true);
  }

  /** A pair may lie across two reads. */
  private void count(Text text, long from, long to) {
    int previous = -1;
    for (long at = from; at < to; at += PIECE_BYTES) {
      var piece = new byte[(int) Math.min(PIECE_BYTES, to - at)];
      text.read(at, piece);
      for (byte b : piece) {
        int value = b & 0xFF;
        bytes[value]++;
        if (previous >= 0) {
          pairs[previous][value]++;
        }
        previous = value;
      }
    }
  }
}
